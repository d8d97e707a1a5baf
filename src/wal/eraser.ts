/**
 * Overwrites with zeros the parts of the slot files that recovery no longer needs, because a stream's *deletion
 * deadline* limits how long its removed records may stay on any disk. The WAL worker erases in steps between its
 * commits, so erasure needs no lock. No file records what is erased, so the first erasure after each opening goes
 * through all slot files. `src/deletion/wal` decides when to erase.
 *
 * These designs were rejected:
 *
 * - Erasing each slot before it is reused doubles the writes of steady ingest.
 * - Erasing single records invalidates the checksums of their blocks.
 * - Punching holes or replacing files makes later commits wait for the file system's journal, and can fail on a full
 *   disk.
 */
import { join } from 'node:path';
import { assert } from '../base/assert.ts';
import { PAGE_BYTES, viewOf } from '../base/bytes.ts';
import type { FileHandle, FileSystem } from '../base/file-system.ts';
import { allocatePages } from '../base/page-memory.ts';
import { writeWholeSync } from '../base/whole-file.ts';
import { xxh64 } from '../codec/checksum.ts';
import { writeFailure } from '../errors/write-failure.ts';
import { MIB } from '../limits/limits.ts';
import { blockSeed, sealBlock, writeBlockHeader } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, type RingGeometry, slotIndexOf } from '../ring/geometry.ts';
import type { LaneIdentity, LaneStart } from '../ring/producer.ts';
import { slotFileName, type SlotWriteHandle } from './slot-files.ts';

/** One step erases at most this much, which bounds how long a commit waits for the eraser. */
const STEP_BYTES: number = MIB;

/** A lane to erase: plain data that survives `postMessage`. */
export interface LaneErasure extends LaneIdentity {
  readonly geometry: RingGeometry;
  /** The last slot generation that the coordinator has as flushed, and its last block. Both are -1 if none is. */
  readonly flushed: LaneStart;
  /**
   * Whether to overwrite even the pages that already read as zeros. That is necessary after an unclean stop, because a
   * failed sync may have left those zeros only in the page cache. Default false.
   */
  readonly rewrites?: boolean;
}

/** Bytes [`from`, `to`) of a slot file. */
export interface FileRange {
  readonly from: number;
  to: number;
}

/** What the eraser needs of a lane that the WAL writer serves. All other lanes must be fully flushed. */
export interface WrittenLane {
  handleOf(slotIndex: number): SlotWriteHandle;
  /**
   * The ranges of the slot file that recovery still needs, in order. Compressed writes leave gaps with older bytes
   * between them, which the eraser overwrites too.
   */
  needed(slotIndex: number, flushed: LaneStart): readonly FileRange[];
}

interface Buffers {
  readonly zeros: Uint8Array;
  readonly found: Uint8Array;
  readonly page: Uint8Array;
}

/** All stores of a thread share these buffers, which is safe because no step depends on what an earlier step read. */
let buffers: Buffers | undefined;

export class SlotEraser {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #writerOf: (lane: number) => WrittenLane | undefined;
  /** By path, the position from which a file is all zeros. A file has no entry until its first erasure. */
  readonly #zeroFrom = new Map<string, number>();

  constructor(fileSystem: FileSystem, directory: string, writerOf: (lane: number) => WrittenLane | undefined) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#writerOf = writerOf;
  }

  /** Notes that the file was written up to `end`, so that it can be all zeros only from there on. */
  wrote(path: string, end: number): void {
    if (end > (this.#zeroFrom.get(path) ?? Infinity)) this.#zeroFrom.set(path, end);
  }

  /** Erases the lanes, and yields after each step once that step is durable. Throws a coded error. */
  *erase(lanes: readonly LaneErasure[]): Generator<void, void> {
    for (const lane of lanes) {
      const { geometry, flushed } = lane;
      const witnessIndex = flushed.slotSequence < 0 ? undefined : slotIndexOf(geometry, flushed.slotSequence);
      if (witnessIndex !== undefined && this.#needed(lane, witnessIndex).length === 0) {
        this.#overwrite(lane, witnessIndex, FIRST_BLOCK_POSITION, witnessOf(lane));
        this.wrote(this.#pathOf(lane, witnessIndex), FIRST_BLOCK_POSITION + PAGE_BYTES);
        yield;
      }
      for (let index = 0; index < geometry.slots; index += 1) {
        yield* this.#eraseSlot(lane, index, FIRST_BLOCK_POSITION + (index === witnessIndex ? PAGE_BYTES : 0));
      }
    }
  }

  /**
   * Erases a file backwards, from its end down to position `least`. The WAL writer moves forwards meanwhile, so the
   * eraser wastes no zeros on the pages that the writer is about to overwrite anyway.
   */
  *#eraseSlot(lane: LaneErasure, slotIndex: number, least: number): Generator<void, void> {
    const path = this.#pathOf(lane, slotIndex);
    for (let done = Infinity; ;) {
      const zeroFrom = this.#zeroFrom.get(path) ?? this.#pagesEnd(path, lane.geometry);
      const unused = unusedBelow(this.#needed(lane, slotIndex), Math.min(done, zeroFrom));
      const { to } = unused;
      const from = Math.max(to - STEP_BYTES, least, unused.from);
      if (from >= to) return;
      this.#overwrite(lane, slotIndex, from, buffersOf().zeros.subarray(0, to - from));
      if (to === zeroFrom) this.#zeroFrom.set(path, from);
      done = from;
      yield;
    }
  }

  /**
   * Returns the end of the file's last whole page, since erasure must not extend a file. A partial page after that
   * comes from interrupted growth, and holds only zeros.
   */
  #pagesEnd(path: string, { slotBytes }: RingGeometry): number {
    const size = Math.min(this.#fileSystem.statSync(path)?.size ?? slotBytes, slotBytes);
    return size - (size % PAGE_BYTES);
  }

  #needed({ lane, flushed }: LaneErasure, slotIndex: number): readonly FileRange[] {
    return this.#writerOf(lane)?.needed(slotIndex, flushed) ?? [];
  }

  #pathOf({ lane }: LaneErasure, slotIndex: number): string {
    return join(this.#directory, slotFileName(lane, slotIndex));
  }

  #overwrite(lane: LaneErasure, slotIndex: number, position: number, content: Uint8Array): void {
    const end = position + content.length;
    assert(position >= FIRST_BLOCK_POSITION && end <= lane.geometry.slotBytes, 'erasure touches only block pages');
    assert(!overlaps(this.#needed(lane, slotIndex), position, end), 'erasure leaves what recovery needs');
    const path = this.#pathOf(lane, slotIndex);
    const served = this.#writerOf(lane.lane)?.handleOf(slotIndex);
    try {
      // If the WAL writer does not serve the lane, open the file only for this step. The file system watches an open
      // file's path to detect a move or deletion, until any handle for that path is closed. A handle that was kept for
      // later steps could thus end the watch after the writer has opened the file too.
      const file = served?.file ?? this.#fileSystem.openSync(path, { access: 'write' });
      try {
        if (lane.rewrites !== true && holds(file, position, content)) return;
        writeWholeSync(file, content, position);
        if (served?.mode !== 'direct') file.syncSync();
      } finally {
        if (served === undefined) file.closeSync();
      }
    } catch (error) {
      throw writeFailure(path, error);
    }
  }
}

function overlaps(ranges: readonly FileRange[], from: number, to: number): boolean {
  for (const range of ranges) if (range.from < to && from < range.to) return true;
  return false;
}

/** Returns the last range below `limit` that overlaps none of the `needed` ranges. */
function unusedBelow(needed: readonly FileRange[], limit: number): FileRange {
  const index = needed.findLastIndex(({ from }) => from < limit);
  const last = needed[index];
  if (last === undefined || last.to < limit) return { from: last?.to ?? 0, to: limit };
  return { from: needed[index - 1]?.to ?? 0, to: last.from };
}

/**
 * Builds the *witness*: a page with an empty block that has the last flushed slot sequence and the next block sequence.
 * Recovery normally ignores it as flushed. But if somebody restores a manifest from before that flush, recovery finds a
 * later block than it expects, and refuses to open. Without the witness, the erased WAL would just look empty.
 */
function witnessOf({ lane, storeId, flushed }: LaneErasure): Uint8Array {
  const { page } = buffersOf();
  const view = viewOf(page);
  const { slotSequence } = flushed;
  const position = FIRST_BLOCK_POSITION;
  const blockSequence = flushed.blockSequence + 1;
  writeBlockHeader(view, 0, { lane, storeId, slotSequence, blockSequence, position, payloadBytes: 0 });
  sealBlock(view, 0, position, (from, to) => xxh64(page.subarray(from, to), blockSeed(slotSequence, position)));
  return page;
}

function holds(file: FileHandle, position: number, content: Uint8Array): boolean {
  const found = buffersOf().found.subarray(0, content.length);
  try {
    return file.readSync(found, 0, found.length, position) === found.length && Buffer.compare(found, content) === 0;
  } catch {
    // Recovery does not need these bytes, so report them as different. Overwriting them may repair a bad sector.
    return false;
  }
}

function buffersOf(): Buffers {
  if (buffers !== undefined) return buffers;
  const memory = allocatePages(2 * STEP_BYTES + PAGE_BYTES);
  buffers = {
    zeros: memory.subarray(0, STEP_BYTES),
    found: memory.subarray(STEP_BYTES, 2 * STEP_BYTES),
    page: memory.subarray(2 * STEP_BYTES),
  };
  return buffers;
}
