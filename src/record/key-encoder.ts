/**
 * Encodes key fields back to back into pages, so that a field needs no buffer of its own. A page is collected with the
 * last of its fields.
 */
import { Buffer } from 'node:buffer';
import { KIB } from '../limits/limits.ts';
import { EncodedKey, HEADER_PREFIX_BYTES } from './header-format.ts';

const PAGE_BYTES: number = 16 * KIB;
/** Up to this length, a loop over ASCII text costs less than a call into the runtime. */
const SHORT_TEXT_LENGTH_MAX = 40;
const NAMES_MAX = 16;
const NO_NAME = '';
/** At the end of a page, for a word that ends after its field. */
const SPARE_BYTES = 4;

export class KeyEncoder {
  bytes: Buffer = Buffer.alloc(0);
  words: Int32Array = new Int32Array(0);
  /** Where the open field begins, at a multiple of 4, and ends. Both change when it outgrows its page. */
  start: number = 0;
  end: number = 0;
  #view: DataView = new DataView(new ArrayBuffer(0));
  #pageBytes: number = 0;
  #spare: EncodedKey | undefined;
  /** The last name of each of the first headers, and its bytes: names repeat from record to record. */
  readonly #names: string[] = Array.from({ length: NAMES_MAX }, () => NO_NAME);
  readonly #nameBytes: DataView = new DataView(new ArrayBuffer(NAMES_MAX * SHORT_TEXT_LENGTH_MAX));

  /** Adds `bytes` to the field, for the caller to fill, and returns where they begin. */
  add(bytes: number): number {
    if (this.end + bytes > this.#pageBytes) this.#turnPage(bytes);
    const at = this.end;
    this.end = at + bytes;
    return at;
  }

  /** Adds short ASCII text. Returns false, with nothing added, for any other. */
  addShort(text: string): boolean {
    if (text.length > SHORT_TEXT_LENGTH_MAX) return false;
    const at = this.add(text.length);
    if (writeAscii(this.#view, at, text)) return true;
    this.end = at;
    return false;
  }

  /** As `addShort`, for header number `index`. */
  addShortHeader(index: number, name: string, value: string): boolean {
    if (index >= NAMES_MAX || name.length === 0 || value.length > SHORT_TEXT_LENGTH_MAX) return false;
    if (name !== this.#names[index] && !this.#keepName(index, name)) return false;
    const at = this.add(HEADER_PREFIX_BYTES + name.length + value.length);
    const view = this.#view;
    const nameAt = at + HEADER_PREFIX_BYTES;
    // Whole words: what follows overwrites the excess.
    view.setInt32(at, name.length | (value.length << 8), true);
    for (let done = 0; done < name.length; done += 4) {
      view.setInt32(nameAt + done, this.#nameBytes.getInt32(index * SHORT_TEXT_LENGTH_MAX + done, true), true);
    }
    if (writeAscii(view, nameAt + name.length, value)) return true;
    this.end = at;
    return false;
  }

  /** Returns the bytes of `content`. If they exceed `limit`, it was not added. */
  addContent(content: string | Uint8Array, limit: number): number {
    const isText = typeof content === 'string';
    const bytes = isText ? Buffer.byteLength(content) : content.length;
    if (bytes > limit) return bytes;
    const at = this.add(bytes);
    if (isText) this.bytes.write(content, at);
    else this.bytes.set(content, at);
    return bytes;
  }

  /** Ends the open field, which has `count` headers. */
  finish(count: number): EncodedKey {
    const key = this.#spare ?? new EncodedKey();
    this.#spare = undefined;
    key.describe(this.words, this.start, this.end - this.start, count);
    this.start = this.end = (this.end + 3) & ~3;
    return key;
  }

  /** Takes the room of the last field back, so that the next one finds it in the CPU's cache. */
  release(key: EncodedKey): void {
    if (key.page !== this.words || ((key.at + key.size + 3) & ~3) !== this.end) return;
    this.start = this.end = key.at;
    this.#spare = key;
  }

  #keepName(index: number, name: string): boolean {
    if (name.length > SHORT_TEXT_LENGTH_MAX) return false;
    const isAscii = writeAscii(this.#nameBytes, index * SHORT_TEXT_LENGTH_MAX, name);
    this.#names[index] = isAscii ? name : NO_NAME;
    return isAscii;
  }

  #turnPage(bytes: number): void {
    // Only a field that goes on gets spare room: doubling keeps its copies linear.
    const pageBytes = Math.max(PAGE_BYTES, (2 * (this.end - this.start) + bytes + 3) & ~3);
    const page = Buffer.allocUnsafeSlow(pageBytes + SPARE_BYTES);
    this.end = this.bytes.copy(page, 0, this.start, this.end);
    this.start = 0;
    this.bytes = page;
    this.words = new Int32Array(page.buffer);
    this.#view = new DataView(page.buffer);
    this.#pageBytes = pageBytes;
  }
}

/** Writes a byte for each unit of the text. Returns whether it is ASCII, so that these are its bytes. */
function writeAscii(view: DataView, at: number, text: string): boolean {
  const { length } = text;
  let units = 0;
  let index = 0;
  for (; index + 4 <= length; index += 4) {
    const even = text.charCodeAt(index) | (text.charCodeAt(index + 2) << 16);
    const odd = text.charCodeAt(index + 1) | (text.charCodeAt(index + 3) << 16);
    units |= even | odd;
    view.setInt32(at + index, even | (odd << 8), true);
  }
  for (; index < length; index += 1) {
    const unit = text.charCodeAt(index);
    units |= unit;
    view.setUint8(at + index, unit);
  }
  return (units & 0xff80_ff80) === 0;
}
