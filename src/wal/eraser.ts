/**
 * Overwrites what recovery no longer needs of the slot files with zeros. It runs in steps between the WAL writer's
 * commits, on the same thread, so the two never write at once. See `docs/internals/formats/wal.md`.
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

/** A commit waits for at most one step. */
const STEP_BYTES: number = MIB;

/** A lane to erase: plain data that survives `postMessage`. */
export interface LaneErasure extends LaneIdentity {
  readonly geometry: RingGeometry;
  /** The last slot generation whose flush is committed; -1 and -1 when there is none. */
  readonly flushed: LaneStart;
  /** Zeros that are read may be in the page cache only, where a failed sync has left them. Default false. */
  readonly rewrites?: boolean;
}

/** Bytes [`from`, `to`) of a slot file. */
export interface FileRange {
  readonly from: number;
  to: number;
}

/** A lane that the WAL writer serves. Any other lane is fully flushed. */
export interface WrittenLane {
  handleOf(slotIndex: number): SlotWriteHandle;
  /** What recovery needs of the slot file, in order. Compressed writes leave older bytes between these ranges. */
  needed(slotIndex: number, flushed: LaneStart): readonly FileRange[];
}

interface Buffers {
  readonly zeros: Uint8Array;
  readonly found: Uint8Array;
  readonly page: Uint8Array;
}

/** Shared by all stores of a thread: no step leaves anything in them for the next. */
let buffers: Buffers | undefined;

export class SlotEraser {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #writerOf: (lane: number) => WrittenLane | undefined;
  /** By path, the position from which a file is all zeros. Unknown until its first erasure. */
  readonly #zeroFrom = new Map<string, number>();

  constructor(fileSystem: FileSystem, directory: string, writerOf: (lane: number) => WrittenLane | undefined) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#writerOf = writerOf;
  }

  /** The file was written up to `end`. */
  wrote(path: string, end: number): void {
    if (end > (this.#zeroFrom.get(path) ?? Infinity)) this.#zeroFrom.set(path, end);
  }

  /** Each step is durable when it yields. Throws a coded error. */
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

  /** Goes from the end of the file towards the writer, so what that overwrites meanwhile is not written twice. */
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

  /** Erasure never extends a file. Only zeros lie in a part of a page that interrupted growth has left. */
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
      // An idle lane may be served by the next step: closing a second handle then would end the fence's watch.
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

/** The last range below `limit` that is not `needed`. */
function unusedBelow(needed: readonly FileRange[], limit: number): FileRange {
  const index = needed.findLastIndex(({ from }) => from < limit);
  const last = needed[index];
  if (last === undefined || last.to < limit) return { from: last?.to ?? 0, to: limit };
  return { from: needed[index - 1]?.to ?? 0, to: last.from };
}

/**
 * A page with an empty block that follows the last flushed one. Recovery ignores it, unless the manifest is older than
 * that flush: then it finds the log beginning too late, as it would have from the erased blocks.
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
    // Nothing here is needed, and a write may repair a bad sector.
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
