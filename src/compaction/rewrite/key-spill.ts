/**
 * The *spill* is a temporary file for the keys that do not fit the *index*, the hash table in which key compaction
 * finds each key's latest record. The keys are partitioned by hash, and read back one partition at a time, so the
 * inputs are read only once for their keys. Without a spill, the *fallback* is to read the inputs again for each range
 * of hashes that fits the index, in a time that grows with the square of the number of keys.
 *
 * The file is unlinked before the first write, so not even a crash leaves a file of keys behind. An I/O error only
 * closes the spill, and the job goes on with the fallback.
 *
 * A partition is a chain of blocks, of which the last stays in memory.
 * Block: checksum u64, next block u32, used bytes u32, entries.
 * Entry: hash u32, the record's number in the job u32, the key's length u32, the key or, if it is long, its digest.
 */
import { attempt } from '../../base/any-error.ts';
import { assert, required } from '../../base/assert.ts';
import { viewOf } from '../../base/bytes.ts';
import type { FileHandle } from '../../base/file-system.ts';
import { createNameless, type SpillPlace } from '../../base/nameless-file.ts';
import { xxh64 } from '../../codec/checksum.ts';
import { HASHES_END, heldBytes, type KeyIndexLimits, type KeySink, VERBATIM_BYTES_MAX } from './key-index.ts';

const PARTITIONS = 256;
const PARTITION_HASHES: number = HASHES_END / PARTITIONS;
const BLOCK = { checksum: 0, next: 8, used: 12, entries: 16 } as const;
const ENTRY = { hash: 0, ordinal: 4, keyBytes: 8, held: 12 } as const;

/**
 * Returns the memory that the spill needs for a stream with this many records: one block for each partition, which
 * together take a quarter of `index.bytes`, or none if the keys cannot overflow the index.
 */
export function keySpillBytes(index: KeyIndexLimits, records: number): number {
  return records * VERBATIM_BYTES_MAX > index.bytes ? PARTITIONS * blockBytesOf(index) : 0;
}

function blockBytesOf({ bytes }: KeyIndexLimits): number {
  return Math.max(BLOCK.entries + ENTRY.held + VERBATIM_BYTES_MAX, Math.floor(bytes / 4 / PARTITIONS));
}

/** One past the last hash in the partition of `hash`. */
export function partitionEnd(hash: number): number {
  return (partitionOf(hash) + 1) * PARTITION_HASHES;
}

function partitionOf(hash: number): number {
  return Math.floor(hash / PARTITION_HASHES);
}

/** The last block of a partition. */
interface Tail {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /**
   * The number of the block in the file at which it will be written. A partition's first block has the partition's
   * number.
   */
  block: number;
  used: number;
}

export class KeySpill implements KeySink {
  readonly #place: SpillPlace;
  readonly #blockBytes: number;
  readonly #tails: Map<number, Tail> = new Map();
  #blocks: number = PARTITIONS;
  #file: FileHandle | undefined;
  #closed = false;

  constructor(place: SpillPlace, index: KeyIndexLimits) {
    this.#place = place;
    this.#blockBytes = blockBytesOf(index);
  }

  add(hash: number, held: Uint8Array, keyBytes: number, ordinal: number): void {
    if (this.#closed) return;
    assert(ordinal < 2 ** 32, 'an ordinal fits its field');
    const tail = this.#tailOf(partitionOf(hash));
    if (tail.used + ENTRY.held + held.length > this.#blockBytes) this.#write(tail);
    const { bytes, view, used } = tail;
    view.setUint32(used + ENTRY.hash, hash, true);
    view.setUint32(used + ENTRY.ordinal, ordinal, true);
    view.setUint32(used + ENTRY.keyBytes, keyBytes, true);
    bytes.set(held, used + ENTRY.held);
    tail.used += ENTRY.held + held.length;
  }

  /**
   * Visits the keys in the partition of `hash`, in the order in which they were added. Returns false if an error has
   * lost some of them.
   */
  replay(hash: number, visit: KeySink['add']): boolean {
    if (this.#closed) return false;
    const partition = partitionOf(hash);
    const tail = this.#tails.get(partition);
    if (tail === undefined) return true;
    const bytes = new Uint8Array(this.#blockBytes);
    const view = viewOf(bytes);
    for (let block = partition; block !== tail.block; block = view.getUint32(BLOCK.next, true)) {
      if (!this.#read(block, bytes)) return false;
      visitEntries(bytes, view.getUint32(BLOCK.used, true), visit);
    }
    visitEntries(tail.bytes, tail.used, visit);
    return true;
  }

  /** Frees the disk space. It may be called repeatedly, and never throws. */
  close(): void {
    const file = this.#file;
    this.#closed = true;
    this.#file = undefined;
    this.#tails.clear();
    attempt(() => file?.closeSync());
  }

  #tailOf(partition: number): Tail {
    let tail = this.#tails.get(partition);
    if (tail === undefined) {
      const bytes = new Uint8Array(this.#blockBytes);
      tail = { bytes, view: viewOf(bytes), block: partition, used: BLOCK.entries };
      this.#tails.set(partition, tail);
    }
    return tail;
  }

  #write(tail: Tail): void {
    const { bytes, view, block } = tail;
    view.setUint32(BLOCK.next, this.#blocks, true);
    view.setUint32(BLOCK.used, tail.used, true);
    view.setBigUint64(BLOCK.checksum, checksumOf(bytes, block), true);
    const file = (this.#file ??= attempt(() => createNameless(this.#place, 'keys', { syncs: true })));
    if (attempt(() => file?.writeSync(bytes, 0, bytes.length, block * bytes.length)) !== bytes.length) this.close();
    tail.block = this.#blocks;
    tail.used = BLOCK.entries;
    this.#blocks += 1;
  }

  #read(block: number, bytes: Uint8Array): boolean {
    const file = required(this.#file, 'blocks in front of a tail were written');
    const count = attempt(() => file.readSync(bytes, 0, bytes.length, block * bytes.length));
    const checksum = viewOf(bytes).getBigUint64(BLOCK.checksum, true);
    if (count !== bytes.length || checksum !== checksumOf(bytes, block)) this.close();
    return !this.#closed;
  }
}

function visitEntries(bytes: Uint8Array, used: number, visit: KeySink['add']): void {
  const view = viewOf(bytes);
  for (let at: number = BLOCK.entries; at < used;) {
    const keyBytes = view.getUint32(at + ENTRY.keyBytes, true);
    const end = at + ENTRY.held + heldBytes(keyBytes);
    const held = bytes.subarray(at + ENTRY.held, end);
    visit(view.getUint32(at + ENTRY.hash, true), held, keyBytes, view.getUint32(at + ENTRY.ordinal, true));
    at = end;
  }
}

function checksumOf(bytes: Uint8Array, block: number): bigint {
  return xxh64(bytes.subarray(BLOCK.next), BigInt(block));
}
