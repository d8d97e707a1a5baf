/** Somebody who has lost a store's directory may expect a new one to find the streams in the old location. */
import { parseObjectKey } from '../../coordinator/object-key.ts';
import { warn } from '../../errors/warnings.ts';
import type { ObjectEntry, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { S3_MODULE } from '../../object/own-modules.ts';
import { SEGMENTS_PROBED_MAX } from './blank-store.ts';

interface Listable {
  list(prefix: string, signal: AbortSignal): AsyncIterable<ObjectEntry>;
}

/** For a bucket or a directory of objects. Never rejects: a location that cannot be read gives no warning. */
export async function warnOfForeignSegments(
  objects: Listable,
  { module, options: { bucket, prefix = '', root } }: ObjectStoreDescriptor,
  ownKeys: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<void> {
  const key = await findForeignSegment(objects.list('segments/', signal), ownKeys).catch(() => undefined);
  if (key === undefined) return;
  const place = module === S3_MODULE ? `s3://${String(bucket)}/${String(prefix)}` : String(root);
  warn(
    'MILLRACE_FOREIGN_SEGMENTS',
    `millrace has created an empty store, but ${place} holds another store's segments, such as ${key}. ` +
      "They cannot be read without that store's manifest: open its directory, restore a backup, " +
      'or give the new store a location of its own',
  );
}

/** When the listing arrives, the new store may have segments of its own, or be closed and unable to read any. */
async function findForeignSegment(
  entries: AsyncIterable<ObjectEntry>,
  ownKeys: ReadonlySet<string>,
): Promise<string | undefined> {
  let probed = 0;
  for await (const { key } of entries) {
    if (parseObjectKey(key) !== undefined && !ownKeys.has(key)) return key;
    if ((probed += 1) === SEGMENTS_PROBED_MAX) break;
  }
  return undefined;
}
