/** Where a segment's bytes come from: ranged reads of an object store bound to one key fit. */
import { segmentCorrupt } from './errors.ts';

export interface SegmentSource {
  /** Bytes of the whole object. */
  readonly size: number;
  /** Reads exactly `length` bytes at `position`. `into`: memory of that length to use, which a source may ignore. */
  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array>;
  /** Fills `into` at once if that takes no waiting, and says whether it did. */
  readonly readNow?: ((position: number, into: Uint8Array) => boolean) | undefined;
}

/** Reads a range and holds the source to its contract. */
export async function readRange(
  source: SegmentSource,
  objectKey: string,
  position: number,
  length: number,
  into?: Uint8Array,
): Promise<Uint8Array> {
  const bytes = await source.read(position, length, into);
  if (bytes.length === length) return bytes;
  throw segmentCorrupt(objectKey, position, `the object store returned ${bytes.length} of ${length} bytes`);
}

/** Reads of this size and larger go to the source as they are. */
const SMALL_READ_BYTES = 32 * 1024;
const READ_AHEAD_BYTES = 1024 * 1024;

/** For a pass over many small runs, each of which would take a request. It reads ahead up to `end`. */
export function readingAhead(source: SegmentSource, end: () => number): SegmentSource {
  let held: { readonly position: number; readonly bytes: Uint8Array } = { position: 0, bytes: new Uint8Array(0) };
  const read: SegmentSource['read'] = async (position, length, into) => {
    if (length >= SMALL_READ_BYTES || position + length > end()) return source.read(position, length, into);
    if (position < held.position || position + length > held.position + held.bytes.length) {
      held = { position, bytes: await source.read(position, Math.min(READ_AHEAD_BYTES, end() - position)) };
    }
    const from = position - held.position;
    return new Uint8Array(held.bytes.subarray(from, from + length));
  };
  return { size: source.size, read };
}
