/**
 * LZ4 blocks without a size in front. The kernel compresses 1.4 times and decompresses 2 times as fast as the npm
 * package `lz4-wasm-nodejs` (docs/internals/decisions/kernels.md); where it cannot run, the package does the work. Both
 * write the same format.
 */
import { asOutOfMemory } from '../src/errors/out-of-memory.ts';
import { type ChunkKernel, KERNEL_SLACK_BYTES, startChunkKernel } from './kernel.ts';
import { compressWithPackage, decompressWithPackage } from './lz4-package.ts';

/** WebAssembly memory never shrinks: an instance whose memory is larger is dropped before the next call. */
const MEMORY_BYTES_KEPT = 64 * 2 ** 20;
const MEMORY_PAGE_BYTES = 65_536;
const ALIGNMENT = 64;
const PROGRESS_BYTES = 8;
/** More than any block restores. */
const TO_THE_END = 0xffff_ffff;

let kernel: ChunkKernel | undefined;
let unsupported = false;
/** The kernel's memory and its first free byte, kept here because WebAssembly's getters are slow. */
let buffer = new ArrayBuffer(0);
let words = new Uint32Array(buffer);
let input = 0;

/** The kernel, with room for an input and an output; `undefined` where it cannot run. */
function acquire(bytes: number): { kernel: ChunkKernel; input: number } | undefined {
  if (unsupported) return undefined;
  if (words.byteLength > MEMORY_BYTES_KEPT) kernel = undefined;
  if (kernel !== undefined && input + bytes <= words.byteLength) return { kernel, input };
  // Empty until the end, in case starting or growing fails.
  words = new Uint32Array((buffer = new ArrayBuffer(0)));
  try {
    kernel ??= startChunkKernel();
  } catch (error) {
    // The package needs a memory as well, and a shortage may pass.
    if (asOutOfMemory(error) !== undefined) throw error;
    unsupported = true;
    return undefined;
  }
  input = aligned(kernel.__heap_base.value);
  const missing = input + bytes - kernel.memory.buffer.byteLength;
  if (missing > 0) kernel.memory.grow(Math.ceil(missing / MEMORY_PAGE_BYTES));
  words = new Uint32Array((buffer = kernel.memory.buffer));
  return { kernel, input };
}

function aligned(position: number): number {
  return Math.ceil(position / ALIGNMENT) * ALIGNMENT;
}

/**
 * Compresses `bytes` to one LZ4 block without a size in front. The result is a view of WebAssembly memory:
 * it is valid until the next call into this module.
 */
export function compressLz4Block(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  const most = length + Math.ceil(length / 255) + 16;
  const acquired = acquire(length + most + 2 * (KERNEL_SLACK_BYTES + ALIGNMENT));
  if (acquired === undefined) return compressWithPackage(bytes);
  const { kernel, input } = acquired;
  const output = aligned(input + length + KERNEL_SLACK_BYTES);
  new Uint8Array(buffer).set(bytes, input);
  return new Uint8Array(buffer, output, kernel.compress(input, length, output));
}

/**
 * Decompresses one LZ4 block that must yield exactly `rawBytes`. The caller bounds `rawBytes`: that much is allocated.
 * Returns `undefined` for a malformed block; the result is a view that is valid until the next call into this module.
 */
export function decompressLz4Block(block: Uint8Array, rawBytes: number): Uint8Array | undefined {
  if (acquire(0) === undefined) return decompressWithPackage(block, rawBytes);
  const restored = decompressLz4Within(block, rawBytes);
  return restored?.length === rawBytes ? restored : undefined;
}

/** As `decompressLz4Block`, for a block of at most `capacity` bytes. Also `undefined` where the kernel cannot run. */
export function decompressLz4Within(block: Uint8Array, capacity: number): Uint8Array | undefined {
  const { length } = block;
  const acquired = acquire(length + capacity + 2 * (KERNEL_SLACK_BYTES + ALIGNMENT));
  if (acquired === undefined) return undefined;
  const { kernel, input } = acquired;
  const output = aligned(input + length + KERNEL_SLACK_BYTES);
  new Uint8Array(buffer).set(block, input);
  const restored = kernel.decompress(input, length, output, capacity);
  return restored < 0 ? undefined : new Uint8Array(buffer, output, restored);
}

/**
 * Room for `bytes` in the kernel's memory, where `xxh64InKernel` and `decompressLz4Partly` need no copy of them. It is
 * valid until any other call into this module. `undefined` where the kernel cannot run.
 */
export function kernelInput(bytes: number): Uint8Array | undefined {
  const acquired = acquire(bytes);
  return acquired && new Uint8Array(buffer, acquired.input, bytes);
}

/** XXH64 of a part of `kernelInput`; `undefined` for bytes that lie elsewhere. */
export function xxh64InKernel(bytes: Uint8Array): bigint | undefined {
  if (kernel === undefined || !isInKernel(bytes)) return undefined;
  return BigInt.asUintN(64, kernel.xxh64(bytes.byteOffset, bytes.length, 0n));
}

function isInKernel(bytes: Uint8Array): boolean {
  return bytes.buffer === buffer;
}

/** Bytes that are restored from the front, as far as they are asked for. */
export interface PartialBytes {
  /** Of the full length. */
  readonly bytes: Uint8Array;
  /** Restores the first `wanted` bytes or more, at most all; returns how many are there, -1 for a malformed block. */
  restore(wanted: number): number;
}

/**
 * As `decompressLz4Block`, but only as far as `restore` is asked to go, until the next call into this module. The
 * package cannot stop: it restores all at once.
 */
export function decompressLz4Partly(block: Uint8Array, rawBytes: number): PartialBytes | undefined {
  // Before the memory grows, which empties every view of it.
  const { length } = block;
  const placed = isInKernel(block) ? block.byteOffset : undefined;
  const acquired = acquire((placed ?? 0) + length + rawBytes + 2 * (KERNEL_SLACK_BYTES + ALIGNMENT) + PROGRESS_BYTES);
  if (acquired === undefined) {
    const bytes = decompressWithPackage(block, rawBytes);
    return bytes && { bytes, restore: () => rawBytes };
  }
  const { kernel } = acquired;
  const input = placed ?? acquired.input;
  const output = aligned(input + length + KERNEL_SLACK_BYTES);
  const progress = aligned(output + rawBytes + KERNEL_SLACK_BYTES);
  words[progress / 4] = words[progress / 4 + 1] = 0;
  if (placed === undefined) new Uint8Array(buffer).set(block, input);
  return {
    bytes: new Uint8Array(buffer, output, rawBytes),
    restore(wanted) {
      // Asking for the last byte also checks that the block ends there.
      const goal = wanted < rawBytes ? wanted : TO_THE_END;
      const restored = kernel.decompress_part(input, length, output, rawBytes, progress, goal);
      return restored < Math.min(wanted, rawBytes) ? -1 : restored;
    },
  };
}
