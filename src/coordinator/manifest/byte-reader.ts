/** Reads the payload of a block. Its checksum held, and still nothing is believed beyond the bytes that are there. */
import { viewOf } from '../../base/bytes.ts';

/** What a payload says makes no sense; whoever knows the file and the position turns it into a coded error. */
export class PayloadError extends Error {
  override readonly name = 'PayloadError';
}

/** Also a scale: the next byte of a varint counts 128 times as much as the one before. */
const VARINT_SCALE_MAX = 2 ** 49;

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export class ByteReader {
  readonly bytes: Buffer;
  readonly #view: DataView;
  position: number = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#view = viewOf(bytes);
  }

  /** Bytes not read yet. */
  get remaining(): number {
    return this.bytes.length - this.position;
  }

  byte(): number {
    const value = this.bytes[this.position];
    if (value === undefined) throw new PayloadError('a value extends past the end of its block');
    this.position += 1;
    return value;
  }

  /** Whether these bytes come next, in which case they are read. */
  skipIfNext(expected: Uint8Array): boolean {
    const { bytes, position } = this;
    for (let index = 0; index < expected.length; index += 1)
      if (bytes[position + index] !== expected[index]) return false;
    this.position += expected.length;
    return true;
  }

  unsigned(): number {
    let byte = this.byte();
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    let scale = 128;
    do {
      if (scale > VARINT_SCALE_MAX) throw new PayloadError('a varint is too long');
      byte = this.byte();
      value += (byte & 0x7f) * scale;
      scale *= 128;
    } while (byte >= 0x80);
    if (!Number.isSafeInteger(value)) throw new PayloadError('a varint is too large');
    return value;
  }

  /** Reads a varint for each of the `columns` into `target`, counted from `at`. A signed one is named `~column`. */
  numbers(target: Float64Array, at: number, columns: Int8Array): void {
    for (let index = 0; index < columns.length; index += 1) {
      const column = columns[index] as number;
      if (column < 0) target[at + ~column] = this.signed();
      else target[at + column] = this.unsigned();
    }
  }

  signed(): number {
    const first = this.byte();
    const rest = first >= 0x80 ? this.unsigned() : 0;
    const magnitude = (first & 0x3f) + rest * 64;
    if (!Number.isSafeInteger(magnitude)) throw new PayloadError('a signed varint is too large');
    return (first & 0x40) === 0 ? magnitude : -magnitude;
  }

  checksum(): string {
    if (this.remaining < 8) throw new PayloadError('a checksum extends past the end of its block');
    const value = this.#view.getBigUint64(this.position, true);
    this.position += 8;
    return value.toString(16).padStart(16, '0');
  }

  /** Text of at most `limit` bytes. */
  text(limit: number): string {
    const length = this.unsigned();
    if (length > limit || length > this.remaining) throw new PayloadError(`a string of ${length} bytes is too long`);
    const start = this.position;
    this.position += length;
    const text = this.bytes.toString('utf8', start, this.position);
    // Invalid bytes become U+FFFD. The strict decoder, which tells them from a real one, is much slower.
    if (!text.includes('\ufffd')) return text;
    try {
      return decoder.decode(this.bytes.subarray(start, this.position));
    } catch (cause) {
      throw new PayloadError('a string is not valid UTF-8', { cause });
    }
  }
}
