/**
 * Encodes key fields back to back into pages, so that a field needs no buffer of its own. A page is collected with the
 * last of its fields.
 */
import { Buffer } from 'node:buffer';
import { textBytes, writeAscii, writeText } from '../base/write-text.ts';
import { KIB } from '../limits/limits.ts';
import { EncodedKey } from './header-format.ts';
import { TEXT_BYTES_PER_UNIT } from './record-input.ts';

const PAGE_BYTES: number = 16 * KIB;
/** Up to this length, a loop over ASCII text costs less than a call into the runtime. */
const SHORT_TEXT_LENGTH_MAX = 40;
const NAMES_KEPT = 16;
const NAME_WORDS: number = SHORT_TEXT_LENGTH_MAX / 4;

export class KeyEncoder {
  bytes: Buffer = Buffer.alloc(0);
  words: Int32Array = new Int32Array(0);
  /** Where the open field begins, at a multiple of 4, and ends. Both change when it outgrows its page. */
  start: number = 0;
  end: number = 0;
  #view: DataView = new DataView(new ArrayBuffer(0));
  #pageBytes: number = 0;
  /** By header number: its last short name, and the bytes of that in words. Names repeat. */
  readonly #names: string[] = [];
  readonly #nameWords: Int32Array = new Int32Array(NAMES_KEPT * NAME_WORDS);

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
    if (writeAscii(this.#view, at, text)) return true;
    this.end = at;
    return false;
  }

  /** As `addShort`, for the name of header number `index`. */
  addName(name: string, index: number): boolean {
    if (this.#names[index] !== name) return this.#addNewName(name, index);
    const at = this.add(name.length);
    for (let done = 0, word = index * NAME_WORDS; done < name.length; done += 4, word += 1) {
      this.#view.setInt32(at + done, this.#nameWords[word] as number, true);
    }
    return true;
  }

  #addNewName(name: string, index: number): boolean {
    if (!this.addShort(name)) return false;
    if (index >= NAMES_KEPT) return true;
    this.#names[index] = name;
    for (let at = this.end - name.length, word = index * NAME_WORDS; at < this.end; at += 4, word += 1) {
      this.#nameWords[word] = this.#view.getInt32(at, true);
    }
    return true;
  }

  /** The field is no longer used. If it is the last, the next one takes its room, which is in the CPU's cache. */
  release(key: EncodedKey): void {
    if (key.page === this.words && ((key.at + key.size + 3) & ~3) === this.end) this.start = this.end = key.at;
  }

  /** Returns the bytes of `content`. If they exceed `limit`, it was not added. */
  addContent(content: string | Uint8Array, limit: number): number {
    const isText = typeof content === 'string';
    if (isText && content.length * TEXT_BYTES_PER_UNIT <= Math.min(limit, this.#pageBytes - this.end)) {
      const written = writeText(this.bytes, this.end, content);
      this.end += written;
      return written;
    }
    const bytes = isText ? textBytes(content) : content.length;
    if (bytes > limit) return bytes;
    const at = this.add(bytes);
    if (isText) writeText(this.bytes, at, content);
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
    const page = Buffer.allocUnsafeSlow(Math.max(PAGE_BYTES, (2 * (this.end - this.start) + bytes + 7) & ~3));
    this.end = this.bytes.copy(page, 0, this.start, this.end);
    this.start = 0;
    this.bytes = page;
    this.words = new Int32Array(page.buffer);
    this.#view = new DataView(page.buffer);
    // Names are copied in whole words.
    this.#pageBytes = page.length - 4;
  }
}
