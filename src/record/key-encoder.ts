/**
 * Encodes key fields back to back into pages, so that a field needs no buffer of its own. A page is never written
 * twice, and is collected with the last of its fields.
 */
import { Buffer } from 'node:buffer';
import { KIB } from '../limits/limits.ts';
import { FrameMemory } from './frame-writer.ts';
import { EncodedKey } from './header-format.ts';

const PAGE_BYTES: number = 32 * KIB;
/** Up to this length, a loop over ASCII text costs less than a call into the runtime. */
const SHORT_TEXT_LENGTH_MAX = 40;

export class KeyEncoder {
  memory: FrameMemory = new FrameMemory(new ArrayBuffer(0));
  /** Where the open field begins in `memory`. Both change when the field outgrows its page. */
  start: number = 0;
  /** Bytes of the open field. */
  size: number = 0;
  #pageBytes: number = 0;
  /**
   * The short texts of earlier fields in this page by their number within the field, and where they lie. Names and many
   * values repeat from record to record, and copying them takes a tenth of the time of encoding.
   */
  #texts: string[] = [];
  readonly #positions: number[] = [];
  #textCount: number = 0;

  /** Adds `bytes` to the field, for the caller to fill, and returns where they begin in `memory`. */
  add(bytes: number): number {
    if (this.start + this.size + bytes > this.#pageBytes) this.#turnPage(bytes);
    const at = this.start + this.size;
    this.size += bytes;
    return at;
  }

  /** Adds short ASCII text. Returns false, with nothing added, for any other. */
  addShort(text: string): boolean {
    const { length } = text;
    if (length > SHORT_TEXT_LENGTH_MAX) return false;
    const at = this.add(length);
    const number = this.#textCount++;
    const { memory } = this;
    if (number < this.#texts.length && this.#texts[number] === text) {
      memory.copy(memory.view, this.#positions[number] as number, length, at);
      return true;
    }
    const { bytes } = memory;
    let units = 0;
    for (let index = 0; index < length; index += 1) {
      const unit = text.charCodeAt(index);
      units |= unit;
      bytes[at + index] = unit;
    }
    if (units >= 0x80) {
      this.size -= length;
      this.#textCount = number;
      return false;
    }
    this.#texts[number] = text;
    this.#positions[number] = at;
    return true;
  }

  /** Returns the bytes of `content`. If they exceed `limit`, it may not have been added. */
  addContent(content: string | Uint8Array, limit: number): number {
    const isText = typeof content === 'string';
    if (isText && this.addShort(content)) return content.length;
    const bytes = isText ? Buffer.byteLength(content) : content.length;
    if (bytes > limit) return bytes;
    const at = this.add(bytes);
    if (isText) this.memory.bytes.write(content, at);
    else this.memory.bytes.set(content, at);
    return bytes;
  }

  /** Ends the open field, which has `count` headers. */
  finish(count: number): EncodedKey {
    const key = new EncodedKey(this.memory.view, this.start, this.size, count);
    this.start += this.size;
    this.size = this.#textCount = 0;
    return key;
  }

  #turnPage(bytes: number): void {
    // Only a field that goes on gets spare room: doubling keeps its copies linear.
    const pageBytes = Math.max(PAGE_BYTES, 2 * this.size + bytes);
    const memory = new FrameMemory(Buffer.allocUnsafeSlow(pageBytes).buffer);
    this.memory.bytes.copy(memory.bytes, 0, this.start, this.start + this.size);
    this.memory = memory;
    this.#pageBytes = pageBytes;
    this.start = this.#textCount = 0;
    this.#texts = [];
  }
}
