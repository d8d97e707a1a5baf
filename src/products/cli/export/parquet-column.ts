/** One column of a row group, in Parquet's plain encoding. Its memory serves every group in turn. */
import { copyShort, viewOf, writeInt64 } from '../../../base/bytes.ts';
import { releaseIfWorthIt } from '../../../base/release-memory.ts';

/** Up to here, a loop copies faster than a call. */
const SHORT_BYTES = 256;

export class Column {
  /** The definition level of a value, which is 0 if every row has one. */
  readonly defined: number;
  /** The definition level of each entry. An entry is a row or, in the columns of headers, a header. */
  readonly levels: Uint8Array;
  /** The number of values, which leaves out nulls. */
  count: number = 0;
  /** The bytes of these values. */
  length: number = 0;
  /** Of the integers. */
  least: number = Infinity;
  most: number = -Infinity;
  /** How many were above all before them. At least so many are distinct. */
  rises: number = 0;
  #memory: Buffer = Buffer.allocUnsafeSlow(SHORT_BYTES);
  #view: DataView = viewOf(this.#memory);

  constructor(defined: number, entriesMax: number) {
    this.defined = defined;
    this.levels = new Uint8Array(entriesMax);
  }

  /** Valid until the next change. */
  get values(): Buffer {
    return this.#memory.subarray(0, this.length);
  }

  addInteger(entry: number, value: number): void {
    const at = this.#add(entry, 8);
    writeInt64(this.#view, at, value);
    if (value < this.least) this.least = value;
    if (value <= this.most) return;
    this.most = value;
    this.rises += 1;
  }

  addBytes(entry: number, source: DataView, from: number, bytes: number): void {
    const at = this.#add(entry, 4 + bytes);
    this.#view.setInt32(at, bytes, true);
    if (bytes <= SHORT_BYTES) copyShort(source, from, bytes, this.#view, at + 4);
    else this.#memory.set(new Uint8Array(source.buffer, source.byteOffset + from, bytes), at + 4);
  }

  clear(entries: number): void {
    this.levels.fill(0, 0, entries);
    this.count = this.length = this.rises = 0;
    this.least = Infinity;
    this.most = -Infinity;
  }

  /** Returns where the value goes. */
  #add(entry: number, bytes: number): number {
    const at = this.length;
    this.levels[entry] = this.defined;
    this.count += 1;
    this.length += bytes;
    if (this.length > this.#memory.length) this.#grow(at);
    return at;
  }

  #grow(keptBytes: number): void {
    const memory = Buffer.allocUnsafeSlow(2 * this.length);
    this.#memory.copy(memory, 0, 0, keptBytes);
    releaseIfWorthIt(this.#memory);
    this.#memory = memory;
    this.#view = viewOf(memory);
  }
}
