/** Snappy's raw format by the text kernel, for the pages of a Parquet file. */
import { textMemory } from '../codec/text-memory.ts';

/** The kernel takes so much at once. Copies reach into the block before. */
const BLOCK_BYTES = 65_536;

/** Gives out the result in parts, each of which lasts for the call of `write`. `false` where the kernel cannot run. */
export function compressByKernel(bytes: Uint8Array, write: (part: Uint8Array) => void): boolean {
  const memory = textMemory();
  if (memory === undefined) return false;
  const size: number[] = [];
  for (let rest = bytes.length; rest > 0 || size.length === 0; rest >>>= 7) size.push(rest < 0x80 ? rest : rest | 0x80);
  write(Uint8Array.from(size));
  memory.fillings += 1;
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const base = Math.max(0, at - BLOCK_BYTES);
    const window = bytes.subarray(base, at + BLOCK_BYTES);
    memory.input.set(window);
    memory.kernel.snappy(base, at - base, window.length);
    write(memory.written);
  }
  return true;
}
