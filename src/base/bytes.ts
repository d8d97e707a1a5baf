/**
 * Byte-level helpers shared by every format. All formats are little endian; typed arrays have the byte order of
 * the machine, so a big-endian machine is refused at load instead of writing files nobody else can read.
 */
import { assert } from './assert.ts';

assert(new Uint8Array(new Uint32Array([1]).buffer)[0] === 1, 'millrace needs a little-endian machine');

/** The unit of direct I/O: blocks and segments are padded to it. */
export const PAGE_BYTES = 4096;

const TWO_POW_32 = 2 ** 32;

/** The smallest multiple of `alignment` (a power of two) that is not below `value`. */
export function alignUp(value: number, alignment: number): number {
  return Math.ceil(value / alignment) * alignment;
}

/** Reads an unsigned 64-bit integer as a number; `NaN` above 2^53 - 1, which no valid field reaches. */
export function readUint64(view: DataView, position: number): number {
  const high = view.getUint32(position + 4, true);
  if (high > 0x1f_ffff) return NaN;
  return high * TWO_POW_32 + view.getUint32(position, true);
}

/** Writes a non-negative safe integer as an unsigned 64-bit integer. */
export function writeUint64(view: DataView, position: number, value: number): void {
  view.setUint32(position, value, true);
  view.setUint32(position + 4, Math.floor(value / TWO_POW_32), true);
}

/** Reads a signed 64-bit integer as a number; `NaN` outside the safe integers. */
export function readInt64(view: DataView, position: number): number {
  const value = view.getInt32(position + 4, true) * TWO_POW_32 + view.getUint32(position, true);
  return Number.isSafeInteger(value) ? value : NaN;
}

/** Writes a safe integer as a signed 64-bit integer. */
export function writeInt64(view: DataView, position: number, value: number): void {
  view.setUint32(position, value, true);
  view.setInt32(position + 4, Math.floor(value / TWO_POW_32), true);
}

/** A `DataView` over exactly the bytes of `bytes`. */
export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** V8 keeps such arrays on its heap. `Buffer.compare` moves them off it, which is slow and can abort Node 26. */
const ON_HEAP_BYTES_MAX = 64;

/** Whether two byte strings are equal. */
export function bytesEqual(left: Uint8Array, right: Uint8Array): boolean {
  if (left.length !== right.length) return false;
  if (left.length > ON_HEAP_BYTES_MAX) return Buffer.compare(left, right) === 0;
  for (let at = 0; at < left.length; at += 1) if (left[at] !== right[at]) return false;
  return true;
}

/** Copies [`from`, `to`) of `source` to `at` with one `memcpy`. In shared memory, `set` is far slower. */
export function copyRange(source: Uint8Array, from: number, to: number, target: Uint8Array, at: number): void {
  (Buffer.prototype as Buffer).copy.call(source, target, at, from, to);
}

/** Where a short source is copied first, so that it can be read in words. */
const SCRATCH: Uint8Array = new Uint8Array(256);
const SCRATCH_VIEW: DataView = new DataView(SCRATCH.buffer);
const SET_BYTES_MAX = 24;

/**
 * Copies `source` to `at` in shared memory, which `target` and `view` cover from its start. There, `set` moves single
 * bytes unless both ends lie alike to 8 bytes. The call that `copyRange` makes pays only for long sources.
 */
export function copyInto(target: Buffer, view: DataView, at: number, source: Uint8Array): void {
  const { length } = source;
  if (length <= SET_BYTES_MAX || (length <= SCRATCH.length && ((at - source.byteOffset) & 7) === 0)) {
    target.set(source, at);
  } else if (length <= SCRATCH.length) {
    SCRATCH.set(source);
    copyShort(SCRATCH_VIEW, 0, length, view, at);
  } else {
    copyRange(source, 0, length, target, at);
  }
}

/** Copies `bytes` to `at` in `target`. For a few hundred, this is cheaper than making an array to copy from. */
export function copyShort(source: DataView, from: number, bytes: number, target: DataView, at: number): void {
  let done = 0;
  for (; done + 16 <= bytes; done += 16) {
    const first = source.getFloat64(from + done, true);
    const second = source.getFloat64(from + done + 8, true);
    // Every float keeps its bits, except a NaN.
    if (Number.isNaN(first + second)) break;
    target.setFloat64(at + done, first, true);
    target.setFloat64(at + done + 8, second, true);
  }
  for (; done + 4 <= bytes; done += 4) target.setInt32(at + done, source.getInt32(from + done, true), true);
  for (; done < bytes; done += 1) target.setUint8(at + done, source.getUint8(from + done));
}
