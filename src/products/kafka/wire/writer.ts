/** Writes the primitive types of the Kafka protocol into a list of chunks. Large byte fields are not copied. */
import { viewOf } from '../../../base/bytes.ts';
import { flat } from '../../../base/write-text.ts';

const FIRST_PAGE_BYTES = 256;
const PAGE_BYTES = 16_384;

export class WireWriter {
  /** As in `WireReader`. */
  version = 0;
  flexible = false;
  readonly #chunks: Uint8Array[] = [];
  #page: Buffer = Buffer.allocUnsafe(FIRST_PAGE_BYTES);
  readonly #head: Buffer = this.#page;
  #view: DataView | undefined;
  #start = 0;
  /** The size of the frame comes first. */
  #at = 4;

  /** Of the page in which `reserve` last made room. */
  get view(): DataView {
    return (this.#view ??= viewOf(this.#page));
  }

  /** Returns the position in `view` of a few bytes, all of which the caller must set. */
  reserve(bytes: number): number {
    this.#room(bytes);
    this.#at += bytes;
    return this.#at - bytes;
  }

  /** A string of `bytes` bytes, or its start if it is very long. */
  text(value: string, bytes: number): void {
    if (bytes > PAGE_BYTES / 4) {
      this.raw(Buffer.from(flat(value)).subarray(0, bytes));
      return;
    }
    const at = this.reserve(bytes);
    this.#page.write(flat(value), at, bytes);
  }

  integer(value: number, width: 1 | 2 | 4): void {
    this.#at = this.#room(width).writeIntBE(value, this.#at, width);
  }

  bigInteger(value: bigint): void {
    this.#at = this.#room(8).writeBigInt64BE(value, this.#at);
  }

  varint(value: number): void {
    const page = this.#room(5);
    let rest = value;
    for (; rest >= 0x80; rest >>>= 7) page[this.#at++] = (rest & 0x7f) | 0x80;
    page[this.#at++] = rest;
  }

  /** -1 for null. */
  length(value: number, width: 2 | 4): void {
    if (this.flexible) this.varint(value + 1);
    else this.integer(value, width);
  }

  raw(bytes: Uint8Array): void {
    if (bytes.length > PAGE_BYTES / 4) {
      this.#endChunk();
      this.#chunks.push(bytes);
    } else {
      this.#room(bytes.length).set(bytes, this.#at);
      this.#at += bytes.length;
    }
  }

  noTags(): void {
    if (this.flexible) this.varint(0);
  }

  /** The message, with its size in front. */
  frame(): Uint8Array[] {
    this.#endChunk();
    this.#head.writeInt32BE(totalBytes(this.#chunks) - 4);
    return this.#chunks;
  }

  #room(bytes: number): Buffer {
    if (this.#at + bytes <= this.#page.length) return this.#page;
    this.#endChunk();
    this.#page = Buffer.allocUnsafe(PAGE_BYTES);
    this.#view = undefined;
    this.#start = 0;
    this.#at = 0;
    return this.#page;
  }

  #endChunk(): void {
    if (this.#at > this.#start) this.#chunks.push(this.#page.subarray(this.#start, this.#at));
    this.#start = this.#at;
  }
}

export function totalBytes(chunks: readonly Uint8Array[]): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0);
}
