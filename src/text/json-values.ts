/** Strings and numbers of a JSON text that was scanned. Strings stay bytes: a long one would fill the heap. */
import { BACKSLASH, hexUnit } from './json-scanner.ts';

const LETTER_U = 0x75;
/** By the byte behind a backslash. */
const UNESCAPED = new Uint8Array(128);
for (const letter of '"\\/bfnrt')
  UNESCAPED[letter.charCodeAt(0)] = (JSON.parse(`"\\${letter}"`) as string).charCodeAt(0);

/** Many times the digits that a number can keep. */
const NUMBER_BYTES_MAX = 1_000;

/**
 * What the string from `start` to `end`, with its quotes, says in UTF-8: a view of `text` if it has no escapes.
 * `undefined` with an unpaired surrogate.
 */
export function stringBytes(text: Buffer, start: number, end: number): Buffer | undefined {
  const written = text.subarray(start + 1, end - 1);
  if (!written.includes(BACKSLASH)) return written;
  const bytes = Buffer.allocUnsafe(written.length);
  let length = 0;
  for (let at = 0; at < written.length; at += 1) {
    const byte = written[at] as number;
    if (byte !== BACKSLASH) bytes[length++] = byte;
    else if (written[at + 1] !== LETTER_U) bytes[length++] = UNESCAPED[written[++at] as number] as number;
    else {
      const point = codePointAt(written, at);
      if (point === undefined) return undefined;
      length = putUtf8(bytes, length, point);
      at += point > 0xffff ? 11 : 5;
    }
  }
  return bytes.subarray(0, length);
}

/** Of a `\u` escape, or a pair of them. */
function codePointAt(text: Buffer, at: number): number | undefined {
  const unit = hexUnit(text, at + 2);
  if (unit < 0xd800 || unit > 0xdfff) return unit;
  const low = text[at + 6] === BACKSLASH && text[at + 7] === LETTER_U ? hexUnit(text, at + 8) : -1;
  if (unit > 0xdbff || low < 0xdc00 || low > 0xdfff) return undefined;
  return 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
}

/** Returns the position behind it. A call of `Buffer.write` for each character would take ten times as long. */
function putUtf8(bytes: Buffer, start: number, point: number): number {
  const more = Number(point >= 0x80) + Number(point >= 0x800) + Number(point >= 0x10000);
  bytes[start] = more === 0 ? point : (0xff80 >> more) | (point >> (6 * more));
  for (let index = 1; index <= more; index += 1) bytes[start + index] = 0x80 | ((point >> (6 * (more - index))) & 0x3f);
  return start + more + 1;
}

/** Whether the string from `start` to `end`, with its quotes, says `name`. Runs for each member, so makes no object. */
export function isString(text: Buffer, start: number, end: number, name: Buffer): boolean {
  for (let index = 0, at = start + 1; at < end - 1; index += 1, at += 1) {
    if (text[at] === BACKSLASH) return stringBytes(text, start, end)?.equals(name) === true;
    if (text[at] !== name[index]) return false;
  }
  return end - start - 2 === name.length;
}

/** The text of a number or a literal; empty, which is neither, when it is too long to be read exactly. */
export function scalarText(text: Buffer, start: number, end: number): string {
  return end - start > NUMBER_BYTES_MAX ? '' : text.toString('latin1', start, end);
}
