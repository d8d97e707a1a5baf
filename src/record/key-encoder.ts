/**
 * Encodes key fields back to back into pages, so that a field needs no buffer of its own. A page is collected with the
 * last of its fields.
 */
import { Buffer } from 'node:buffer';
import { KIB } from '../limits/limits.ts';
import { EncodedKey } from './header-format.ts';

const PAGE_BYTES: number = 16 * KIB;
/** Up to this length, a loop over ASCII text costs less than a call into the runtime. */
const SHORT_TEXT_LENGTH_MAX = 40;

export class KeyEncoder {
  bytes: Buffer = Buffer.alloc(0);
  words: Int32Array = new Int32Array(0);
  /** Where the open field begins, at a multiple of 4, and ends. Both change when it outgrows its page. */
  start: number = 0;
  end: number = 0;
  #view: DataView = new DataView(new ArrayBuffer(0));
  #pageBytes: number = 0;

  /** Adds `bytes` to the field, for the caller to fill, and returns where they begin. */
  add(bytes: number): number {
    if (this.end + bytes > this.#pageBytes) this.#turnPage(bytes);
    const at = this.end;
    this.end = at + bytes;
    return at;
  }

  /** Adds short ASCII text. Returns false, with nothing added, for any other. */
  addShort(text: string): boolean {
    const { length } = text;
    if (length > SHORT_TEXT_LENGTH_MAX) return false;
    const at = this.add(length);
    const view = this.#view;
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
    if ((units & 0xff80_ff80) === 0) return true;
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
    const key = new EncodedKey(this.words, this.start, this.end - this.start, count);
    this.start = this.end = (this.end + 3) & ~3;
    return key;
  }

  #turnPage(bytes: number): void {
    // Only a field that goes on gets spare room: doubling keeps its copies linear.
    const page = Buffer.allocUnsafeSlow(Math.max(PAGE_BYTES, (2 * (this.end - this.start) + bytes + 3) & ~3));
    this.end = this.bytes.copy(page, 0, this.start, this.end);
    this.start = 0;
    this.bytes = page;
    this.words = new Int32Array(page.buffer);
    this.#view = new DataView(page.buffer);
    this.#pageBytes = page.length;
  }
}
