/**
 * Consecutive records whose keys, headers and values are short strings, concatenated in the layout of a frame and
 * encoded by one call. The layout takes each character for one byte; if that was wrong, the records are written again
 * one by one. `src/append/frame-appender.ts` says what this saves.
 */
import { flat } from '../base/write-text.ts';
import { paddedRecord, RECORD_HEADER_BYTES, recordBytes } from './frame-format.ts';
import { type FrameMemory, writeTextRecord } from './frame-writer.ts';
import { headerCount, KEY_FIELD_MASK, KEY_PREFIX_BYTES, keyWord, prefixBytes } from './header-format.ts';
import { TEXT_BYTES_PER_UNIT } from './record-input.ts';
import { encodedKey, type TextKey } from './text-key.ts';

/** Concatenating copies a value once more, which pays only for short ones. */
const VALUE_LENGTH_MAX = 512;
const RECORDS_MAX = 64;
/** The three words of a record's header, and the length of the key in front of headers. */
const WORDS = 4;
/** By length: the padding of one record, and room for those words of the next. */
const ZEROS: readonly string[] = Array.from({ length: 24 }, (_, length) => Buffer.alloc(length).toString());

export function isShortText(value: unknown): value is string {
  return typeof value === 'string' && value.length <= VALUE_LENGTH_MAX;
}

/** The most that such a record can take in a frame. */
export function textRoom(key: TextKey, value: string): number {
  return recordBytes(KEY_PREFIX_BYTES, (key.text.length + value.length) * TEXT_BYTES_PER_UNIT);
}

export class TextRun {
  /** What the records take in the frame, and their user bytes, if they are ASCII. */
  bytes: number = 0;
  userBytes: number = 0;
  /** The most that they can take. */
  room: number = 0;
  #text: string = '';
  #padding: number = 0;
  readonly #words: Int32Array = new Int32Array(WORDS * RECORDS_MAX);
  #end: number = 0;

  get isFull(): boolean {
    return this.#end === WORDS * RECORDS_MAX;
  }

  get length(): number {
    return this.#end / WORDS;
  }

  add(key: TextKey, value: string, timestampDelta: number, room: number): void {
    const words = this.#words;
    const at = this.#end;
    const prefix = key.count > 0 ? KEY_PREFIX_BYTES : 0;
    const content = prefix + key.text.length + value.length;
    words[at] = value.length;
    words[at + 1] = keyWord(prefix + key.text.length, key.count);
    words[at + 2] = timestampDelta;
    words[at + 3] = key.keyLength;
    this.#text = this.#text + (ZEROS[this.#padding + RECORD_HEADER_BYTES + prefix] as string) + key.text + value;
    this.userBytes += content - prefixBytes(key.count);
    const bytes = paddedRecord(RECORD_HEADER_BYTES + content);
    this.#padding = bytes - RECORD_HEADER_BYTES - content;
    this.bytes += bytes;
    this.room += room;
    this.#end = at + WORDS;
  }

  /** Writes the records at `at`, where `room` bytes are free. Returns false if it had to correct their sizes. */
  write(memory: FrameMemory, at: number): boolean {
    const text = this.#text + (ZEROS[this.#padding] as string);
    // The room is 8 bytes or more above the length, so that text which is cut off cannot pass for ASCII.
    if (memory.bytes.write(flat(text), at, this.room) !== text.length) {
      this.#writeEach(memory, at, text);
      return false;
    }
    const [source, { words }] = [this.#words, memory];
    for (let from = 0, to = at >>> 2; from < this.#end; from += WORDS) {
      const valueBytes = source[from] as number;
      const word = source[from + 1] as number;
      words[to] = valueBytes;
      words[to + 1] = word;
      words[to + 2] = source[from + 2] as number;
      if (word > KEY_FIELD_MASK) words[to + 3] = source[from + 3] as number;
      to += recordBytes(word & KEY_FIELD_MASK, valueBytes) >>> 2;
    }
    return true;
  }

  clear(): void {
    this.#text = '';
    this.bytes = this.userBytes = this.room = this.#padding = this.#end = 0;
  }

  #writeEach(memory: FrameMemory, start: number, text: string): void {
    const words = this.#words;
    let at = start;
    this.userBytes = 0;
    for (let from = 0, position = 0; from < this.#end; from += WORDS) {
      const word = words[from + 1] as number;
      const count = headerCount(word);
      const keyAt = position + RECORD_HEADER_BYTES + (count > 0 ? KEY_PREFIX_BYTES : 0);
      const valueAt = position + RECORD_HEADER_BYTES + (word & KEY_FIELD_MASK);
      const end = valueAt + (words[from] as number);
      const keyLength = words[from + 3] as number;
      const key = encodedKey({ text: text.slice(keyAt, valueAt), keyLength, count });
      const next = writeTextRecord(memory, at, key, text.slice(valueAt, end), words[from + 2] as number);
      this.userBytes += (key?.length ?? 0) + (memory.words[at >>> 2] as number);
      at = next;
      position += paddedRecord(end - position);
    }
    this.bytes = at - start;
  }
}
