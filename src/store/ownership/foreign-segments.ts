/** A store that began empty beside the segments of its lost directory or schema would hand out their offsets again. */
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { parseObjectKey } from '../../coordinator/object-key.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectEntry, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE, S3_MODULE } from '../../object/own-modules.ts';
import { SEGMENTS_PROBED_MAX } from './blank-store.ts';
import { mayBeRefusal } from './ownership.ts';

interface Listable {
  list(prefix: string, signal: AbortSignal | undefined): AsyncIterable<ObjectEntry>;
}

/** A custom object store can rely on getting no call from a new store before its first flush. */
export function isProbed({ module }: ObjectStoreDescriptor): boolean {
  return module === S3_MODULE || module === DIRECTORY_MODULE;
}

/** An outage rejects too, but a writer that may not list is let through. */
export async function refuseForeignSegments(
  objects: Listable,
  { module, options: { bucket, prefix = '', root } }: ObjectStoreDescriptor,
  coordinator: Coordinator,
  signal: AbortSignal | undefined,
): Promise<void> {
  const keys = await firstSegments(objects.list('segments/', signal)).catch((error: unknown) => {
    throwIfAborted(signal);
    if (!mayBeRefusal(error)) throw error;
    return [];
  });
  // Other processes of a shared store may have begun to write.
  const classes = keys.length === 0 ? [] : await coordinator.classifyKeys(keys);
  const objectKey = keys[classes.indexOf('unknown')];
  if (objectKey === undefined) return;
  const place = module === S3_MODULE ? `s3://${String(bucket)}/${String(prefix)}` : String(root);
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
