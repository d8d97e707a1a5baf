/** Reads the primitive types of the Kafka protocol. Every length is checked before it is used. */
import { viewOf } from '../../../base/bytes.ts';

/** Of all arrays in one message together: an element of one byte takes dozens once it is decoded. */
export const ELEMENTS_MAX = 250_000;

/** The peer does not follow the protocol, so its connection is closed. */
export class ProtocolViolation extends Error {}

export class WireReader {
  /** Of the message. It selects the fields. */
  version = 0;
  /** Whether lengths are varints, and structures end with tagged fields. */
  flexible = false;
  readonly bytes: Buffer;
  readonly #numbers: DataView;
  #at = 0;
  #elements = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.#numbers = viewOf(bytes);
  }

  get elements(): number {
    return this.#elements;
  }

  /** Skips `count` bytes, and returns the position of the first. */
  take(count: number): number {
    const at = this.#at;
    if (count > this.bytes.length - at) throw new ProtocolViolation(`the message ends within the field at byte ${at}`);
    this.#at += count;
    return at;
  }

  view(count: number): Buffer {
    const at = this.take(count);
    return this.bytes.subarray(at, at + count);
  }

  text(count: number): string {
    const at = this.take(count);
    return this.bytes.toString('utf8', at, at + count);
  }

  int32(): number {
    return this.#numbers.getInt32(this.take(4));
  }

  /** Rounded beyond 2^53. */
  int64(): number {
    const at = this.take(8);
    const high = this.#numbers.getInt32(at);
    const low = this.#numbers.getUint32(at + 4);
    return high === 0 ? low : high * 2 ** 32 + low;
  }

  varint(): number {
    let value = 0;
    for (let width = 0, scale = 1; width < 5; width += 1, scale *= 128) {
      const byte = this.bytes.readUInt8(this.take(1));
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    throw new ProtocolViolation('a varint is longer than five bytes');
  }

  /** Negative for null. `width` is its size in versions that are not flexible. */
  length(width: 2 | 4): number {
    return this.flexible ? this.varint() - 1 : this.bytes.readIntBE(this.take(width), width);
  }

  countElements(count: number): void {
    this.#elements += count;
    if (this.#elements > ELEMENTS_MAX) throw new ProtocolViolation(`a message has more than ${ELEMENTS_MAX} elements`);
  }

  skipTags(): void {
    if (!this.flexible) return;
    const count = this.varint();
    this.countElements(count);
    for (let index = 0; index < count; index += 1) {
      this.varint();
      this.take(this.varint());
    }
  }
}
