/** Snappy's raw format by the text kernel, for the pages of a Parquet file. */
import { textMemory } from '../codec/text-memory.ts';

/** The kernel takes so much at once. Copies reach into the block before. */
const BLOCK_BYTES = 65_536;

/** `undefined` where the kernel cannot run. */
export function snappyCompressor(): ((bytes: Uint8Array) => Uint8Array) | undefined {
  const memory = textMemory();
  if (memory === undefined) return undefined;
  return (bytes) => {
    const size: number[] = [];
    for (let rest = bytes.length; rest > 0 || size.length === 0; rest >>>= 7)
      size.push(rest < 0x80 ? rest : rest | 0x80);
    const parts: Uint8Array[] = [Uint8Array.from(size)];
    memory.fillings += 1;
    for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
      const base = Math.max(0, at - BLOCK_BYTES);
      const window = bytes.subarray(base, at + BLOCK_BYTES);
      memory.input.set(window);
      memory.kernel.snappy(base, at - base, window.length);
      parts.push(Buffer.from(memory.written));
    }
    return Buffer.concat(parts);
  };
}
