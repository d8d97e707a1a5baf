/** A key and headers of short strings, concatenated for a `TextRun` instead of encoded. */
import { HEADER_NAME_BYTES_MAX } from '../limits/limits.ts';
import { HEADER_PREFIX_BYTES, type KeyField } from './header-format.ts';
import { checkHeaderPair, encodeKey, keyField } from './header-input.ts';
import { type RecordOptions, TEXT_BYTES_PER_UNIT } from './record-input.ts';

/** A length up to this is an ASCII character itself. With these limits, no encoding exceeds a limit of a record. */
const LENGTH_MAX = 0x7f;
const NAME_LENGTH_MAX: number = Math.floor(HEADER_NAME_BYTES_MAX / TEXT_BYTES_PER_UNIT);
const COUNT_MAX = 32;

export interface TextKey {
  /** The key, then the headers with their prefixes. Lengths count UTF-16 units, which are bytes if all is ASCII. */
  readonly text: string;
  /** -1 without a key. */
  readonly keyLength: number;
  readonly count: number;
}

/** The key field of a single append. A string is a key without headers, which is checked when it is encoded. */
export type AppendKey = KeyField | TextKey | string;

/** By header number: its last name, and by the length of a value what comes before it. Names repeat. */
const NAMES: { readonly name: string; readonly heads: (string | undefined)[] }[] = [];

/** As `keyField`, but returns a `TextKey` if all parts are short strings. */
export function textKey(key: string | null | undefined, headers: RecordOptions['headers']): AppendKey {
  const text = key ?? '';
  const keyLength = typeof key === 'string' ? key.length : -1;
  if (keyLength > LENGTH_MAX || (keyLength > 0 && !text.isWellFormed())) return keyField(key, headers);
  if (headers === undefined) return keyLength < 0 ? null : { text, keyLength, count: 0 };
  return Array.isArray(headers) ? withHeaders(key ?? null, keyLength, headers) : keyField(key, headers);
}

/** Apart, so that `textKey` is small enough to be inlined into an append. */
function withHeaders(key: string | null, keyLength: number, headers: unknown[]): AppendKey {
  let text = key ?? '';
  const count = headers.length;
  if (!(count >= 1 && count <= COUNT_MAX)) return encodeKey(key, headers, count);
  for (let index = 0; index < count; index += 1) {
    const header: unknown = headers[index];
    checkHeaderPair(header, index);
    const name = header[0];
    const value = header[1];
    const head = typeof value === 'string' ? headOf(index, name, value.length) : undefined;
    if (head === undefined) return encodeRest(key, headers, count, text, [name, value]);
    text = text + head + (value as string);
  }
  return { text, keyLength, count };
}

export function isTextKey(key: AppendKey): key is TextKey {
  return typeof key === 'object' && key !== null && !ArrayBuffer.isView(key) && 'text' in key;
}

export function encodedKey(key: AppendKey): KeyField {
  if (typeof key === 'string') return keyField(key, undefined);
  if (!isTextKey(key)) return key;
  const { text, keyLength } = key;
  return keyField(keyLength < 0 ? null : text.slice(0, keyLength), headersIn(text, Math.max(0, keyLength)));
}

/** What was read before `header` is in `text`, and is not read again. */
function encodeRest(key: string | null, headers: unknown[], count: number, text: string, header: unknown): KeyField {
  return encodeKey(key, headers, count, [...headersIn(text, key?.length ?? 0), header]);
}

/** The prefix and the name of a header; `undefined` if it does not go into a `TextKey`. */
function headOf(index: number, name: unknown, valueLength: number): string | undefined {
  const known = NAMES[index];
  const head = known !== undefined && known.name === name ? known.heads[valueLength] : undefined;
  return head ?? newHead(index, name, valueLength);
}

function newHead(index: number, name: unknown, valueLength: number): string | undefined {
  if (valueLength > LENGTH_MAX || typeof name !== 'string') return undefined;
  if (name === '' || name.length > NAME_LENGTH_MAX || !name.isWellFormed()) return undefined;
  const known = NAMES[index];
  const { heads } = known?.name === name ? known : (NAMES[index] = { name, heads: [] as string[] });
  return (heads[valueLength] = String.fromCharCode(name.length, valueLength, 0) + name);
}

function headersIn(text: string, at: number): [string, string][] {
  const headers: [string, string][] = [];
  while (at < text.length) {
    const nameAt = at + HEADER_PREFIX_BYTES;
    const valueAt = nameAt + text.charCodeAt(at);
    at = valueAt + text.charCodeAt(at + 1);
    headers.push([text.slice(nameAt, valueAt), text.slice(valueAt, at)]);
  }
  return headers;
}
