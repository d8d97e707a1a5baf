/**
 * The Bloom filter of a packed chunk says which keys and short JSON strings its records may have. Each of those is
 * hashed to a *term*, and each term sets a few bits, one for each *probe*. A filter is one byte with the number of
 * probes, followed by the bits. See `docs/internals/formats/segment.md`. The kernel builds filters (`bloom.h`), and
 * this file tests them.
 */
import { flat } from '../base/write-text.ts';
import { KIB } from '../limits/limits.ts';
import { xxh64 } from './checksum.ts';
import { columnMemory } from './packed-frames.ts';

/** A string with more bytes of UTF-8 has no term. Longer ones are mostly prose, which nobody compares whole. */
const STRING_BYTES_MAX = 64;
export const PROBES_MAX = 8;
const SEED = { string: 0n, key: 1n, keyless: 2n } as const;
const PROBE_FACTOR = 0x9e3779b9;

/** With this many bits for each term, one of about 200 chunks without a term seems to have it. */
const BITS_PER_TERM = 11;
/** With fewer bits for each term, a filter would exclude too few chunks to be worth its room. */
const BITS_PER_TERM_MIN = 2;
/**
 * The bits take at most this share of the chunk's stored bytes, or of its raw bytes if that allows more. Records that
 * pack to almost nothing would otherwise get a useless filter, although they take as long to unpack as others.
 */
const SHARE_MAX = { stored: 1 / 15, raw: 1 / 256 } as const;
const BITS_BYTES_MIN = 8;
const BITS_BYTES_MAX: number = 32 * KIB;

/** Returns the term of a record's key, or with `null` the term that stands for records without a key. */
export function termOfKey(key: Uint8Array | null): number {
  return key === null ? termOf(new Uint8Array(0), SEED.keyless) : termOf(key, SEED.key);
}

/**
 * Returns the term of a decoded JSON string, or `undefined` if no filter can exclude that string. Apart from long
 * strings, that is so for one with U+FFFD, which readers also make of any bytes that are not UTF-8, and for one with an
 * unpaired surrogate, which has no UTF-8.
 */
export function termOfString(text: string): number | undefined {
  if (text.length > STRING_BYTES_MAX || !text.isWellFormed() || text.includes('\ufffd')) return undefined;
  const bytes = Buffer.from(flat(text));
  return bytes.length > STRING_BYTES_MAX ? undefined : termOf(bytes, SEED.string);
}

function termOf(bytes: Uint8Array, seed: bigint): number {
  return Number(BigInt.asIntN(32, xxh64(bytes, seed))) | 1;
}

/** Returns false only if no record of the filter's chunk has the term. */
export function mayHold(bloom: Uint8Array, term: number): boolean {
  const scale = (bloom.length - 1) / 2 ** 29;
  for (let probes = bloom[0] as number, hash = term; probes > 0; probes -= 1, hash = Math.imul(hash, PROBE_FACTOR)) {
    const bit = Math.floor((hash >>> 0) * scale);
    if (((bloom[1 + (bit >>> 3)] as number) & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

/**
 * Returns the distinct terms of the frames in `body`, as a view that is valid until this thread packs or unpacks
 * anything. It is empty if the frames are malformed, or have more than about one term in five bytes.
 */
export function termsOf(body: Uint8Array): Int32Array {
  const { kernel, frames, columns } = columnMemory();
  frames.set(body);
  return new Int32Array(columns.buffer, columns.byteOffset, kernel.find_terms(body.length));
}

/** Builds the filter of a packed chunk that holds `body`. Returns `undefined` if no useful filter fits its share. */
export function bloomOf(
  body: Uint8Array,
  { rawBytes, storedBytes }: { readonly rawBytes: number; readonly storedBytes: number },
): Uint8Array | undefined {
  const count = termsOf(body).length;
  const most = Math.min(BITS_BYTES_MAX, Math.max(storedBytes * SHARE_MAX.stored, rawBytes * SHARE_MAX.raw));
  const bytes = Math.max(BITS_BYTES_MIN, Math.ceil(Math.min(most, (count * BITS_PER_TERM) / 8)));
  if (count === 0 || 8 * bytes < count * BITS_PER_TERM_MIN) return undefined;
  const probes = Math.min(PROBES_MAX, Math.round((Math.LN2 * 8 * bytes) / count));
  const { kernel } = columnMemory();
  const bloom = Buffer.allocUnsafe(1 + bytes);
  bloom[0] = probes;
  bloom.set(new Uint8Array(kernel.memory.buffer, kernel.fill_bloom(count, bytes, probes), bytes), 1);
  return bloom;
}
