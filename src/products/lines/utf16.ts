/** UTF-16 becomes UTF-8. `TextDecoder` would not give the text in front of an invalid sequence. */
import { invalid } from '../../errors/argument-checks.ts';

const LONE_SURROGATE = /\p{Cs}/u;
/** Where the next of several concatenated files begins. */
const LATER_MARK = /(?<=[\r\n])\ufeff/g;
const BYTE_ORDER_MARK_BYTES = 2;

/** `chunks` begin behind the byte order mark. */
export async function* fromUtf16(chunks: AsyncIterable<Buffer>, isBigEndian: boolean): AsyncGenerator<Buffer> {
  /** Of a character that is not whole yet. */
  let rest: Buffer = Buffer.alloc(0);
  let position = BYTE_ORDER_MARK_BYTES;
  let last = ' ';
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([rest, chunk]);
    let end = bytes.length - (bytes.length % 2);
    if (end > 0 && isHighSurrogate(bytes[isBigEndian ? end - 2 : end - 1] as number)) end -= 2;
    rest = bytes.subarray(end);
    const units = bytes.subarray(0, end);
    const text = (isBigEndian ? units.swap16() : units).toString('utf16le');
    const bad = text.isWellFormed() ? -1 : text.search(LONE_SURROGATE);
    const good = last + (bad < 0 ? text : text.slice(0, bad));
    yield Buffer.from(good.replace(LATER_MARK, '').slice(1));
    last = good.slice(-1);
    if (bad >= 0) throw invalid(`the UTF-16 input has an unpaired surrogate at byte ${position + 2 * bad}`);
    position += end;
  }
  if (rest.length > 0) throw invalid(`the UTF-16 input is truncated: it ends inside a character at byte ${position}`);
}

function isHighSurrogate(highByte: number): boolean {
  return highByte >= 0xd8 && highByte <= 0xdb;
}
