/**
 * Whose segments a location holds. A store that began empty beside those of its lost directory or schema would hand out
 * their offsets again.
 */
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { parseObjectKey } from '../../coordinator/object-key.ts';
import { hasStreamsOrFeeds } from '../../coordinator/select-streams.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectEntry, ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { S3_MODULE } from '../../object/own-modules.ts';
import { SEGMENT_HEADER_BYTES } from '../../segment/format.ts';
import { parseSegmentHeader } from '../../segment/header.ts';
import { mayBeRefusal } from './ownership.ts';

interface Listable {
  list(prefix: string, signal: AbortSignal | undefined): AsyncIterable<ObjectEntry>;
}

/** An outage rejects too, but a writer that may not list is let through. A new store may have no coordinator yet. */
export async function refuseForeignSegments(
  objects: Listable,
  { module, options: { bucket, prefix = '', root } }: ObjectStoreDescriptor,
  coordinator: Coordinator | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  const keys = await firstSegments(objects.list('segments/', signal)).catch((error: unknown) => {
    throwIfAborted(signal);
    if (!mayBeRefusal(error)) throw error;
    return [];
  });
  // Other processes of a shared store may have begun to write.
  const classes = keys.length === 0 ? [] : await coordinator?.classifyKeys(keys);
  const objectKey = keys[classes?.indexOf('unknown') ?? 0];
  if (objectKey === undefined) return;
  const folder = typeof root === 'string' ? root : 'its object store';
  const place = module === S3_MODULE ? `s3://${String(bucket)}/${String(prefix)}` : folder;
  throw new MillraceError(
    'ERR_MILLRACE_NOT_OWNER',
    `the store is new, but ${place} holds another store's segments, such as ${objectKey}: open the directory or ` +
      'schema of that store, restore its backup, or give the new store a location of its own',
    { details: { objectKey } },
  );
}

async function firstSegments(entries: AsyncIterable<ObjectEntry>): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of entries) if (keys.push(key) === SEGMENTS_PROBED_MAX) break;
  return keys.filter((key) => parseObjectKey(key) !== undefined);
}

/** Whether the object is a segment of that store, or of a copy of it. Several stores may have been given one prefix. */
export async function isSegmentOf(objects: ObjectStore, storeId: Uint8Array, entry: ObjectEntry): Promise<boolean> {
  const { key, bytes } = entry;
  if (parseObjectKey(key) === undefined || bytes < SEGMENT_HEADER_BYTES) return false;
  try {
    parseSegmentHeader(await objects.read(key, 0, SEGMENT_HEADER_BYTES), { objectKey: key, storeId });
    return true;
  } catch (error) {
    // What cannot be read now is not judged.
    if (!isMillraceError(error) || error.kind !== 'corrupt') throw error;
    return false;
  }
}

/** A location may hold any number of other stores' segments, and each costs a request. */
export const SEGMENTS_PROBED_MAX = 32;

/**
 * A store that has stored nothing yet: it inherits no object, so it may be the first to claim its location. With a
 * directory, a stream may have records that are only in the WAL.
 */
export async function isBlank(coordinator: Coordinator, hasDirectory: boolean): Promise<boolean> {
  const { objects } = await coordinator.stats();
  return objects.committed + objects.deleting === 0 && !(hasDirectory && (await hasStreamsOrFeeds(coordinator)));
}

/** A blank store may be an early copy of one that has written since. */
export async function hasSegmentsOf(objects: ObjectStore, storeId: Uint8Array): Promise<boolean> {
  let probed = 0;
  for await (const entry of await Promise.resolve(objects.list('segments/'))) {
    if (await isSegmentOf(objects, storeId, entry)) return true;
    if ((probed += 1) === SEGMENTS_PROBED_MAX) break;
  }
  return false;
}
