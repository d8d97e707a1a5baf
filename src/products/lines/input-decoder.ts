/** Gives the text inside an input as UTF-8. The first bytes tell gzip, zstd, a byte order mark and binary files. */
import { flat } from '../../base/write-text.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { KIB } from '../../limits/limits.ts';
import type { OptionNames } from '../../text/input-forms.ts';
import { compressionOf, decompressed } from './decompress.ts';

export type Chunks = AsyncIterable<Buffer>;

const HEAD_BYTES = 4;
/** Up to the end of tar's signature. */
const SIGNATURE_BYTES = 262;
const NEWLINE = 10;
/** Where the next of several concatenated files begins. */
const LATER_MARK = /(?<=[\r\n])\ufeff/g;
/** A bit for each control character but NUL that neither terminals nor separators of fields use. */
const NOT_TEXT = 0b11_1111_1111_0000_0000_0111_0000;
/** Those of Parquet, SQLite, DuckDB, pg_dump, tar, zip, xz and bzip2: each with its position, and in Latin-1. */
const SIGNATURES: readonly (readonly [number, string])[] = [
  [0, 'PAR1\x15'],
  [0, 'SQLite format 3\0'],
  [8, 'DUCK@\0'],
  [0, 'PGDMP\x01'],
  [256, '\0ustar'],
  [0, 'PK\x03\x04'],
  [0, '\xfd7zXZ'],
  [4, '1AY&SY'],
];
const SAMPLE_BYTES: number = 8 * KIB;
const STRAYS_MAX = 5;

/**
 * Chunks that need no decoding stay where they lie. `bound` is applied to what a stranger's input expands to. Without
 * `names`, the input cannot be taken raw. `isLines`: its sender says so, and a line may hold any control character.
 */
export async function decoded(
  input: Chunks,
  names?: OptionNames,
  bound?: (chunks: Chunks) => Chunks,
  isLines = false,
): Promise<Chunks> {
  const orRaw = (purpose: string): string => (names === undefined ? '' : `, or use ${names.raw} ${purpose}`);
  const outer = await startOf(input);
  const compression = compressionOf(outer.head);
  const expanded =
    compression && decompressed(outer.from(0), compression, bound !== undefined, orRaw('if it is other binary data'));
  const start = await startOf(expanded ? (bound?.(expanded) ?? expanded) : outer.from(0), SIGNATURE_BYTES);
  const remedy = `unpack it or convert it to text${orRaw('to cut its bytes at each LF')}`;
  const binary = (): Error => invalid(`the input is binary, and not text in UTF-8: ${remedy}`);
  if (SIGNATURES.some(([at, text]) => start.head.toString('latin1', at, at + text.length) === text)) {
    await start.close();
    throw binary();
  }
  const hex = start.head.toString('hex', 0, HEAD_BYTES);
  const encoding = hex.startsWith('fffe') ? 'utf-16le' : hex.startsWith('feff') ? 'utf-16be' : undefined;
  const text = encoding ? fromUtf16(start.from(0), encoding) : start.from(hex.startsWith('efbbbf') ? 3 : 0);
  return isLines ? text : unlessBinary(text, binary);
}

async function* fromUtf16(chunks: Chunks, encoding: string): AsyncGenerator<Buffer> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let last = ' ';
  const decode = (chunk?: Buffer): string => {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined });
    } catch {
      throw invalid(`the UTF-16 input ${chunk ? 'has an unpaired surrogate' : 'is truncated inside a character'}`);
    }
  };
  for await (const chunk of chunks) {
    const text = last + decode(chunk);
    last = text.slice(-1);
    yield Buffer.from(flat(text.replace(LATER_MARK, '').slice(1)));
  }
  decode();
}

/**
 * A run of one byte counts once. Each crash leaves a run of NUL in a log, so those count only within one line, as in
 * tar and in UTF-16. No line waits for the rest of the sample.
 */
async function* unlessBinary(chunks: Chunks, binary: () => Error): AsyncGenerator<Buffer> {
  let [left, strays, nuls, last] = [SAMPLE_BYTES, 0, 0, -1];
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length && left > 0; at += 1, left -= 1) {
      const byte = chunk[at] as number;
      if (byte < 32 && byte !== last) {
        strays += (NOT_TEXT >> byte) & 1;
        nuls = byte === NEWLINE ? 0 : nuls + Number(byte === 0);
        if (strays + nuls > STRAYS_MAX) throw binary();
      }
      last = byte;
    }
    yield chunk;
  }
}

/** An input whose first bytes were read. */
export interface Start {
  /** The same however the input is chunked. It ends at a newline, so that no whole line waits for more. */
  readonly head: Buffer;
  /** The input, from a position in the head. */
  from(position: number): Chunks;
  close(): Promise<unknown>;
}

export async function startOf(input: Chunks, headBytes: number = HEAD_BYTES): Promise<Start> {
  const iterator = input[Symbol.asyncIterator]();
  let bytes: Buffer = Buffer.alloc(0);
  while (bytes.length < headBytes && !bytes.includes(NEWLINE)) {
    // The next chunk may lie where this one does.
    const before = Buffer.from(bytes);
    const next = await iterator.next();
    bytes = before;
    if (next.done === true) break;
    bytes = before.length === 0 ? next.value : Buffer.concat([before, next.value]);
  }
  const newline = bytes.subarray(0, headBytes).indexOf(NEWLINE);
  return {
    head: bytes.subarray(0, newline < 0 ? headBytes : newline),
    from: (position) => resumed(bytes.subarray(position), iterator),
    close: async () => iterator.return?.(),
  };
}

async function* resumed(first: Buffer, rest: AsyncIterator<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield first;
    for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
  } finally {
    await rest.return?.();
  }
}
