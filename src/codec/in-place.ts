/** A chunk that is read into the kernel's memory is hashed and decompressed there, without a copy. */
import { kernelInput, xxh64InKernel } from '../../wasm/lz4.ts';
import { asOutOfMemory } from '../errors/out-of-memory.ts';
import { xxh64 } from './checksum.ts';

/**
 * Memory for one stored chunk. It is valid until this thread compresses or decompresses anything else, so the caller
 * must not yield while it uses it.
 */
export function memoryInPlace(bytes: number): Uint8Array {
  try {
    return kernelInput(bytes) ?? Buffer.allocUnsafeSlow(bytes);
  } catch (error) {
    throw asOutOfMemory(error) ?? error;
  }
}

/** XXH64 of any bytes; those of `memoryInPlace` are not copied. */
export function xxh64InPlace(bytes: Uint8Array): bigint {
  return xxh64InKernel(bytes) ?? xxh64(bytes);
}
