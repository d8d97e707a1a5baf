/** Replaces the plain values of a column with indexes into its distinct ones, where that at least halves them. */
import { copyShort, viewOf } from '../../../base/bytes.ts';

export interface Dictionary {
  /** The distinct values, in the plain encoding. */
  readonly entries: Buffer;
  readonly length: number;
  /** One for each value. */
  readonly indexes: Int32Array;
  /** Enough for each index. */
  readonly bits: number;
}

/** Values that collide more often than this stay plain, so that no input takes quadratic time. */
const PROBES_MAX = 64;

export class DictionaryMaker {
  /** By hash: one more than the index of an entry, or 0. */
  #slots: Int32Array = new Int32Array(0);
  /** By entry: where it first stands in the values. */
  #starts: Int32Array = new Int32Array(0);
  #indexes: Int32Array = new Int32Array(0);

  /** `width`: the bytes of each value, or `undefined` if each begins with its length. Valid until the next call. */
  of(values: Buffer, count: number, width: number | undefined): Dictionary | undefined {
    const view = viewOf(values);
    const slotBits = this.#prepare(count);
    const slots = this.#slots;
    const starts = this.#starts;
    const indexes = this.#indexes.subarray(0, count);
    let length = 0;
    let entryBytes = 0;
    for (let value = 0, at = 0, bytes = 0; value < count; value += 1, at += bytes) {
      const previous = at - bytes;
      bytes = width ?? 4 + view.getInt32(at, true);
      if (value > 0 && isSame(view, previous, at, bytes)) {
        indexes[value] = indexes[value - 1] as number;
        continue;
      }
      let slot = hashOf(view, at, bytes) >>> (32 - slotBits);
      let index = (slots[slot] as number) - 1;
      for (let probes = 1; index >= 0 && !isSame(view, starts[index] as number, at, bytes); probes += 1) {
        if (probes > PROBES_MAX) return undefined;
        slot = (slot + probes) & ((1 << slotBits) - 1);
        index = (slots[slot] as number) - 1;
      }
      if (index < 0) {
        entryBytes += bytes;
        if (2 * entryBytes > values.length) return undefined;
        starts[length] = at;
        index = length;
        slots[slot] = length += 1;
      }
      indexes[value] = index;
    }
    const bits = 32 - Math.clz32(length - 1);
    if (length === 0 || 2 * (entryBytes + (count * bits) / 8) > values.length) return undefined;
    return { entries: entriesOf(view, starts.subarray(0, length), entryBytes, width), length, indexes, bits };
  }

  /** Returns the bits of a slot's number. At least half of the slots stay free. */
  #prepare(count: number): number {
    const slotBits = 33 - Math.clz32(count);
    if (this.#slots.length < 1 << slotBits) {
      this.#slots = new Int32Array(1 << slotBits);
      this.#starts = new Int32Array(1 << (slotBits - 1));
      this.#indexes = new Int32Array(1 << (slotBits - 1));
    } else this.#slots.fill(0, 0, 1 << slotBits);
    return slotBits;
  }
}

function entriesOf(values: DataView, starts: Int32Array, allBytes: number, width: number | undefined): Buffer {
  const entries = Buffer.allocUnsafe(allBytes);
  const view = viewOf(entries);
  let at = 0;
  for (const start of starts) {
    const bytes = width ?? 4 + values.getInt32(start, true);
    copyShort(values, start, bytes, view, at);
    at += bytes;
  }
  return entries;
}

/** A value has at least four bytes, so its last word may overlap the one before. */
function hashOf(view: DataView, at: number, bytes: number): number {
  let hash = view.getInt32(at + bytes - 4, true);
  for (let done = 0; done < bytes - 4; done += 4) {
    hash = Math.imul(hash, 0x9e3779b1);
    hash = (hash ^ (hash >>> 15)) + view.getInt32(at + done, true);
    hash |= 0;
  }
  return Math.imul(hash, 0x9e3779b1);
}

/** Values of different lengths differ in their first word. */
function isSame(view: DataView, one: number, other: number, bytes: number): boolean {
  for (let done = 0; done < bytes - 4; done += 4) {
    if (view.getInt32(one + done, true) !== view.getInt32(other + done, true)) return false;
  }
  return view.getInt32(one + bytes - 4, true) === view.getInt32(other + bytes - 4, true);
}
