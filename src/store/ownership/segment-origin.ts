import { parseObjectKey } from '../../coordinator/object-key.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { ObjectEntry, ObjectStore } from '../../object/object-store.ts';
import { SEGMENT_HEADER_BYTES } from '../../segment/format.ts';
import { parseSegmentHeader } from '../../segment/header.ts';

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
