/**
 * Text whose lines end with CR alone gets LF. Inside a line, as of a progress bar, a CR ends nothing: so it counts only
 * in text without an LF as far as the longest line reaches. Until that is known, the first line is not whole anyway.
 */
import { ByteCollector } from './byte-collector.ts';

const NEWLINE = 10;
const CARRIAGE_RETURN = 13;

export class CrLines {
  #lineEnd: 'unknown' | 'lf' | 'cr' = 'unknown';
  /** How many more bytes an LF may take to come. */
  #undecidedBytes: number;
  /** From the first CR on. */
  readonly #held: ByteCollector = new ByteCollector();
  #isBinary = false;
  #lastByte = 0;

  constructor(maxLineBytes: number) {
    this.#undecidedBytes = maxLineBytes + '\r\n'.length;
  }

  get heldBytes(): number {
    return this.#held.length;
  }

  /** What can be cut at LF by now. */
  push(chunk: Buffer): Buffer[] {
    if (this.#lineEnd !== 'unknown') return [this.#translated(chunk)];
    const part = chunk.subarray(0, this.#undecidedBytes);
    if (part.includes(NEWLINE)) {
      this.#lineEnd = 'lf';
      return [this.#held.take(), chunk];
    }
    this.#isBinary ||= part.includes(0);
    this.#undecidedBytes -= part.length;
    const firstReturn = this.#held.length > 0 ? 0 : part.indexOf(CARRIAGE_RETURN);
    const plain = firstReturn < 0 ? part : part.subarray(0, firstReturn);
    this.#held.push(part.subarray(plain.length));
    if (this.#undecidedBytes > 0) return [plain];
    return [plain, this.end(), this.#translated(chunk.subarray(part.length))];
  }

  /** What was held back, now that no LF has come. */
  end(): Buffer {
    if (this.#lineEnd === 'unknown') this.#lineEnd = this.#held.length > 0 && !this.#isBinary ? 'cr' : 'lf';
    return this.#translated(this.#held.take());
  }

  #translated(chunk: Buffer): Buffer {
    if (this.#lineEnd === 'lf') return chunk;
    const text = Buffer.allocUnsafe(chunk.length);
    let length = 0;
    let last = this.#lastByte;
    for (let at = 0; at < chunk.length; at += 1) {
      const byte = chunk[at] as number;
      if (byte !== NEWLINE || last !== CARRIAGE_RETURN) text[length++] = byte === CARRIAGE_RETURN ? NEWLINE : byte;
      last = byte;
    }
    this.#lastByte = last;
    return text.subarray(0, length);
  }
}
