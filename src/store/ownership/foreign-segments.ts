/** Somebody who has lost a store's directory may expect a new one to find the streams in the old location. */
import { parseObjectKey } from '../../coordinator/object-key.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { S3_MODULE } from '../../object/own-modules.ts';
import { SEGMENTS_PROBED_MAX } from './blank-store.ts';
import { isSegmentOf } from './segment-origin.ts';

/** For a bucket or a directory of objects. Never rejects: a location that cannot be read gives no warning. */
export async function warnOfForeignSegments(
  objects: ObjectStore,
  { module, options: { bucket, prefix = '', root } }: ObjectStoreDescriptor,
  storeId: Uint8Array,
): Promise<void> {
  const key = await findForeignSegment(objects, storeId).catch(() => undefined);
  if (key === undefined) return;
  const place = module === S3_MODULE ? `s3://${String(bucket)}/${String(prefix)}` : String(root);
  process.emitWarning(
    `millrace has created an empty store, but ${place} holds another store's segments, such as ${key}. ` +
      "They cannot be read without that store's manifest: open its directory, restore a backup, " +
      'or give the new store a location of its own',
    { code: 'MILLRACE_FOREIGN_SEGMENTS' },
  );
}

/** The new store may have written segments of its own before the listing arrives. */
async function findForeignSegment(objects: ObjectStore, storeId: Uint8Array): Promise<string | undefined> {
  let probed = 0;
  for await (const entry of objects.list('segments/')) {
    if (parseObjectKey(entry.key) !== undefined && !(await isSegmentOf(objects, storeId, entry))) return entry.key;
    if ((probed += 1) === SEGMENTS_PROBED_MAX) break;
  }
  return undefined;
}
