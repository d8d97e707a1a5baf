/** Recognises compression and encodings by the first bytes of an input, and gives the text inside as UTF-8. */
import { invalid } from '../../errors/argument-checks.ts';
import { gunzipped, isGzip } from './gunzip.ts';
import type { OptionNames } from '../../text/input-forms.ts';
import { fromUtf16 } from './utf16.ts';

export type Chunks = AsyncIterable<Buffer>;

const HEAD_BYTES = 16;
const NEWLINE = 10;

/** By their first bytes in hexadecimal. No text begins so: each has a control character or invalid UTF-8. */
const UNDECODED: readonly (readonly [signature: RegExp, form: string, remedy: string])[] = [
  [/^(?:fffe0000|0000feff)/, 'UTF-32', 'iconv -f UTF-32 -t UTF-8'],
  [/^1f8b08/, 'gzip inside gzip', 'zcat'],
  [/^504b0304/, 'a zip archive', 'unzip -p'],
  [/^377abcaf271c/, 'a 7z archive', '7z x -so'],
  [/^(?:28b52ffd|502a4d18)/, 'compressed with zstd', 'zstd -dc'],
  [/^fd377a585a00/, 'compressed with xz', 'xz -dc'],
  [/^04224d18/, 'compressed with lz4', 'lz4 -dc'],
  [/^425a683[1-9]314159265359.{8}0[0-6]/, 'compressed with bzip2', 'bzip2 -dc'],
];

/**
 * Chunks that need no decoding stay where they lie. `bound` is applied to what gzip expands to. Throws for a form that
 * is recognised but not decoded. Without `names`, the input cannot be taken raw.
 */
export async function decoded(input: Chunks, names?: OptionNames, bound?: (chunks: Chunks) => Chunks): Promise<Chunks> {
  const orRaw = (purpose: string): string => (names === undefined ? '' : `, or use ${names.raw} ${purpose}`);
  let start = await startOf(input);
  if (isGzip(start.head)) {
    const expanded = gunzipped(start.from(0), orRaw('if it is other binary data'));
    start = await startOf(bound?.(expanded) ?? expanded);
  }
  const hex = start.head.toString('hex');
  const undecoded = UNDECODED.find(([signature]) => signature.test(hex));
  if (undecoded !== undefined) {
    await start.close();
    const [, form, remedy] = undecoded;
    throw invalid(`the input is ${form}: convert it with ${remedy}${orRaw('to store its bytes')}`);
  }
  if (hex.startsWith('fffe') || hex.startsWith('feff')) return fromUtf16(start.from(2), hex.startsWith('feff'));
  return start.from(hex.startsWith('efbbbf') ? 3 : 0);
}

/** An input whose first bytes were read. */
export interface Start {
  /** The same however the input is chunked. It ends at a newline, so that no whole line waits for more. */
  readonly head: Buffer;
  /** The input, from a position in the head. */
  from(position: number): Chunks;
  close(): Promise<unknown>;
}

export async function startOf(input: Chunks): Promise<Start> {
  const iterator = input[Symbol.asyncIterator]();
  let bytes: Buffer = Buffer.alloc(0);
  while (bytes.length < HEAD_BYTES && !bytes.includes(NEWLINE)) {
    // The next chunk may lie where this one does.
    const before = Buffer.from(bytes);
    const next = await iterator.next();
    bytes = before;
    if (next.done === true) break;
    bytes = before.length === 0 ? next.value : Buffer.concat([before, next.value]);
  }
  const newline = bytes.subarray(0, HEAD_BYTES).indexOf(NEWLINE);
  return {
    head: bytes.subarray(0, newline < 0 ? HEAD_BYTES : newline),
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
