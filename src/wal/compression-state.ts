/** What the threads of a store share about the compression of its WAL, for all lanes. */
import { limitedAddressSpace } from '../base/address-space.ts';
import { allocateDoorbell } from '../ring/doorbell.ts';

export const WAL_COMPRESSION_MODES = ['auto', 'always', 'never'] as const;

/** When blocks are compressed before they are written to the WAL. */
export type WalCompression = (typeof WAL_COMPRESSION_MODES)[number];

/** How much of the WAL was compressed since the store was opened. */
export interface WalCompressionStats {
  /** The value of the option `wal.compression`. */
  readonly mode: WalCompression;
  /** Whether the latest write was compressed. */
  readonly active: boolean;
  /** Blocks that were written compressed. */
  readonly blocks: number;
  /** Bytes that they would have taken uncompressed, in whole pages. */
  readonly rawBytes: number;
  /** Bytes that they took. */
  readonly storedBytes: number;
}

/** Plain data that survives `postMessage`. */
export interface CompressionState {
  readonly mode: WalCompression;
  /** The figures behind `WalCompressionStats`, in shared memory. Only the WAL worker writes them. */
  readonly counters: BigInt64Array;
  /**
   * The compressor's own doorbell. While no lane is handed over to it, the compressor sleeps on this one, so that
   * appends do not wake it.
   */
  readonly bell: SharedArrayBuffer;
}

const ACTIVE = 0;
const BLOCKS = 1;
const RAW_BYTES = 2;
const STORED_BYTES = 3;
const COUNTERS = 4;

/**
 * Whether a store may compress its WAL at all. Under a limit on the process's address space, `auto` does not, because
 * the areas and the compressor thread would take space that flushes need.
 */
export function mayCompress(mode: WalCompression): boolean {
  return mode === 'always' || (mode === 'auto' && limitedAddressSpace() === undefined);
}

export function newCompressionState(mode: WalCompression): CompressionState {
  const counters = new BigInt64Array(new SharedArrayBuffer(COUNTERS * BigInt64Array.BYTES_PER_ELEMENT));
  return { mode, counters, bell: allocateDoorbell() };
}

/** Counts a write for the statistics. The caller passes `storedBytes` only if the write was compressed. */
export function countWrite(
  { counters }: CompressionState,
  blocks: number,
  rawBytes: number,
  storedBytes?: number,
): void {
  Atomics.store(counters, ACTIVE, storedBytes === undefined ? 0n : 1n);
  if (storedBytes === undefined) return;
  Atomics.add(counters, BLOCKS, BigInt(blocks));
  Atomics.add(counters, RAW_BYTES, BigInt(rawBytes));
  Atomics.add(counters, STORED_BYTES, BigInt(storedBytes));
}

export function compressionStats({ mode, counters }: CompressionState): WalCompressionStats {
  const load = (counter: number): number => Number(Atomics.load(counters, counter));
  return {
    mode,
    active: load(ACTIVE) !== 0,
    blocks: load(BLOCKS),
    rawBytes: load(RAW_BYTES),
    storedBytes: load(STORED_BYTES),
  };
}
