/** Loads the npm package `xxhash-wasm`. One instance serves a thread: its functions are synchronous. */
import xxhash from 'xxhash-wasm';

/** The two ways to compute XXH64 that the engine uses. */
export interface Xxhash64 {
  /** Hashes one piece of memory. Its WebAssembly memory grows to the size of the largest piece. */
  h64Raw(bytes: Uint8Array, seed?: bigint): bigint;
  /** Starts a hash that takes pieces. */
  create64(seed?: bigint): XxhashStream<bigint>;
}

/** With XXH32, the checksum of LZ4 frames. */
export interface Xxhash extends Xxhash64 {
  h32Raw(bytes: Uint8Array): number;
  create32(): XxhashStream<number>;
}

interface XxhashStream<Hash> {
  update(bytes: Uint8Array): XxhashStream<Hash>;
  digest(): Hash;
}

export async function loadXxhash(): Promise<Xxhash> {
  return xxhash();
}
