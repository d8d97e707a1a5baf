/** Lines, and the forms in which people bring them. */
import { gzipSync, zstdCompressSync } from 'node:zlib';
import * as fc from 'fast-check';

export const ENCODINGS: Readonly<Record<string, (text: string) => Buffer>> = {
  plain: (text) => Buffer.from(text),
  marked: (text) => Buffer.from(`\ufeff${text}`),
  utf16le: (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  utf16be: (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};

/** `bytes` split at those of `places` that lie within. */
export function splitAt(bytes: Buffer, places: readonly number[]): Buffer[] {
  const ends = [...new Set([...places.map((place) => place % (bytes.length + 1)), bytes.length])];
  return ends.sort((left, right) => left - right).map((end, index) => bytes.subarray(ends[index - 1] ?? 0, end));
}

/** Many near the start, where the form is recognised. */
export const places: fc.Arbitrary<number[]> = fc.array(fc.oneof(fc.nat(20), fc.nat()), { maxLength: 8 });

/** A file that holds `lines`, which have no CR or LF: in any encoding, with either line end, maybe in gzip or zstd. */
export function fileOf(lines: readonly string[]): fc.Arbitrary<Buffer> {
  return fc
    .tuple(
      fc.constantFrom(...Object.values(ENCODINGS)),
      fc.constantFrom('\n', '\r'),
      fc.option(places, { freq: 2 }),
      fc.boolean(),
    )
    .map(([encode, end, members, isZstd]) => {
      const bytes = encode(lines.map((line) => line + end).join(''));
      return members === null
        ? bytes
        : Buffer.concat(splitAt(bytes, members).map((member) => (isZstd ? zstdCompressSync : gzipSync)(member)));
    });
}
