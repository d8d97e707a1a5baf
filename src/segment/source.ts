/** The source of a segment's bytes, such as the ranged reads of one object in an object store. */
import { segmentCorrupt } from './errors.ts';

export interface SegmentSource {
  /** The size of the whole object. A scan, which needs no footer, may instead give the end of the bytes it reads. */
  readonly size: number;
  /** Reads exactly `length` bytes at `position`. The source may use `into`, a buffer of that length, or ignore it. */
  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array>;
  /** Fills `into` synchronously if the source can, and returns whether it did. */
  readonly readNow?: ((position: number, into: Uint8Array) => boolean) | undefined;
}

/** Reads a range, and throws a corruption error if the source returns a different number of bytes. */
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

/** `readingAhead` reads ahead only for reads below this size. */
const SMALL_READ_BYTES = 32 * 1024;
const READ_AHEAD_BYTES = 1024 * 1024;

/**
 * Wraps a source so that small reads are served from one larger read, which never goes beyond `end()`. A pass over many
 * small runs would otherwise take a request for each. A large read is served from those bytes too if they hold all of
 * it, because a small read, such as that of a Bloom chunk, may come between any two large ones.
 */
export function readingAhead(source: SegmentSource, end: () => number): SegmentSource {
  let held: { readonly position: number; readonly bytes: Uint8Array } = { position: 0, bytes: new Uint8Array(0) };
  const read: SegmentSource['read'] = async (position, length, into) => {
    if (position < held.position || position + length > held.position + held.bytes.length) {
      if (length >= SMALL_READ_BYTES || position + length > end()) return source.read(position, length, into);
      held = { position, bytes: await source.read(position, Math.min(READ_AHEAD_BYTES, end() - position)) };
    }
    const from = position - held.position;
    return new Uint8Array(held.bytes.subarray(from, from + length));
  };
  return { size: source.size, read };
}
