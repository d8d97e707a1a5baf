/**
 * The WAL writer: batch, account, write and sync, notify. It serves a list of lanes and knows blocks and frames'
 * offsets, but no memtable, no stream object and no segment. Runs in the WAL worker, or step by step in a simulation.
 */
import { join } from 'node:path';
import { assert } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import type { FileSystem } from '../base/file-system.ts';
import { checksumOfRanges, type RangeChecksum } from '../codec/checksum.ts';
import { shortWrite, writeFailure } from '../errors/write-failure.ts';
import { WRITE_BYTES_MAX } from '../limits/limits.ts';
import {
  BLOCK_HEADER_BYTES,
  blockBytes,
  blockSeed,
  isBlockAt,
  payloadBytesAt,
  placeBlock,
  sealBlock,
} from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, type RingGeometry, slotBase, slotIndexOf } from '../ring/geometry.ts';
import type { BlockPlace } from '../ring/handover-words.ts';
import { LaneWords, NOT_ENDED } from '../ring/lane-words.ts';
import type { LaneStart } from '../ring/producer.ts';
import { followSlot } from './block-cursor.ts';
import { CommitTime } from './commit-time.ts';
import { type FileRange, type LaneErasure, SlotEraser, type WrittenLane } from './eraser.ts';
import { GrowingFile } from './growing-file.ts';
import { type CompressorLink, Handover } from './handover.ts';
import { OffsetCheck } from './offset-check.ts';
import { ParkedWatch } from './parked-watch.ts';
import { slotFileName, type SlotWriteHandle } from './slot-files.ts';
import type { FenceData } from '../base/fence.ts';
import { isShortage } from '../base/descriptors.ts';

const QUAD_BYTES: number = Float64Array.BYTES_PER_ELEMENT;
/** Milliseconds of waiting that are worth a page and a write. */
const PAGE_TIME = 3;
/** Of a commit's time, at most so many milliseconds are added to that. */
const COMMIT_WAIT_MAX = 7;

/** What the writer needs to serve a lane: plain data that survives `postMessage`. */
export interface LaneAssignment {
  readonly lane: number;
  readonly ring: SharedArrayBuffer;
  /** The WebAssembly memory behind `ring`, if known: checksums are then computed in place. */
  readonly memory?: object | undefined;
  readonly geometry: RingGeometry;
  readonly start: LaneStart;
  /** Next offset by stream id, after recovery; of all lanes, with the first one that is added. */
  readonly nextOffsets: Float64Array;
  /** The store's lock; of all lanes, with the first one. */
  readonly fence?: FenceData | undefined;
  /** The store is temporary, so its writes are not synced. The first lane says it for all. */
  readonly isTemporary?: boolean;
}

/** Where and how the lanes' files are written. */
export interface WalTarget {
  readonly fileSystem: FileSystem;
  /** Directory of the slot files, which exist. */
  readonly directory: string;
  /** Tells producers how long commits take. */
  readonly clock?: Clock | undefined;
  /** Default: no block is compressed. */
  readonly compressor?: CompressorLink | undefined;
}

/** The blocks of one write: `length` bytes at `from` in the ring. */
interface Batch {
  readonly from: number;
  readonly length: number;
  readonly isCompressed: boolean;
  readonly behind: BlockPlace;
}

/** One lane: a cursor over its blocks, and its files. */
class LaneWriter implements WrittenLane {
  readonly parked: ParkedWatch;
  readonly #assignment: LaneAssignment;
  readonly #target: WalTarget;
  readonly #words: LaneWords;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** Shared memory is filled element by element: wide ones are faster. */
  readonly #quads: Float64Array;
  readonly #checksum: RangeChecksum;
  readonly #offsets: OffsetCheck;
  readonly #eraser: SlotEraser;
  readonly #files: GrowingFile[] = [];
  /** By slot index: the slot generation last written since the lane was added, and what it takes of the file. */
  readonly #written: { readonly slotSequence: number; readonly ranges: FileRange[] }[] = [];
  readonly #handover: Handover | undefined;
  /** The first block that is not written. */
  #next: BlockPlace;

  constructor(assignment: LaneAssignment, target: WalTarget, offsets: OffsetCheck, eraser: SlotEraser) {
    this.#assignment = assignment;
    this.#target = target;
    this.#words = new LaneWords(assignment.ring);
    this.parked = new ParkedWatch(this.#words);
    this.#bytes = new Uint8Array(assignment.ring);
    this.#view = new DataView(assignment.ring);
    this.#quads = new Float64Array(assignment.ring);
    this.#checksum = checksumOfRanges(this.#bytes, assignment.memory);
    this.#offsets = offsets;
    this.#eraser = eraser;
    const { ring, geometry, start } = assignment;
    this.#handover = Handover.of(ring, geometry, target.compressor);
    this.#next = { block: start.blockSequence, slotSequence: start.slotSequence, position: FIRST_BLOCK_POSITION };
  }

  /** Opens every slot file; throws a coded error. */
  open(): void {
    const { geometry, lane } = this.#assignment;
    for (let index = 0; index < geometry.slots; index += 1) {
      const path = join(this.#target.directory, slotFileName(lane, index));
      this.#files.push(new GrowingFile(this.#target.fileSystem, path, this.#assignment, index));
    }
  }

  get lane(): number {
    return this.#assignment.lane;
  }

  handleOf(slotIndex: number): GrowingFile {
    const handle = this.#files[slotIndex];
    assert(handle !== undefined, 'slot files are open');
    return handle;
  }

  needed(slotIndex: number, flushed: LaneStart): readonly FileRange[] {
    const written = this.#written[slotIndex];
    if (written !== undefined) return written.slotSequence > flushed.slotSequence ? written.ranges : [];
    const { geometry, start } = this.#assignment;
    if (flushed.blockSequence >= start.blockSequence - 1) return [];
    // Recovered slot generations await their flush: their files stay as recovery has judged them.
    const recovered = slotIndex + Math.floor((start.slotSequence - 1 - slotIndex) / geometry.slots) * geometry.slots;
    return recovered > flushed.slotSequence ? [{ from: FIRST_BLOCK_POSITION, to: geometry.slotBytes }] : [];
  }

  /** How writes become durable here. */
  get mode(): SlotWriteHandle['mode'] {
    return this.#files[0]?.mode ?? 'buffered';
  }

  /**
   * Writes all closed, contiguous blocks of the current slot, up to `WRITE_BYTES_MAX`, in one call, makes them durable,
   * and publishes that. Returns the bytes written; 0 when nothing was closed. After it throws, the lane is dead:
   * nothing is retried and the file is never written again, because after a failed sync nobody knows what the disk
   * holds.
   */
  step(): number {
    const closed = this.#words.closedBlocks(this.#next.block);
    if (closed === this.#next.block) return 0;
    const { geometry } = this.#assignment;
    const next = (this.#next = followSlot(this.#words, geometry, this.#next));
    const slotIndex = slotIndexOf(geometry, next.slotSequence);
    const ended = this.#words.slotEnd(slotIndex, next.slotSequence);
    const end = ended === NOT_ENDED ? geometry.slotBytes : ended;
    const writable = this.#handover?.writable(next, closed, end) ?? closed;
    if (writable === next.block) return 0;
    const { from, length, isCompressed, behind } = this.#batch(writable, end);
    assert(behind.block <= closed, 'only closed blocks are written');
    assert(next.position + length <= behind.position, 'a write ends before the place of the next block');
    this.handleOf(slotIndex).cover(behind.position);
    const begun = this.#now();
    this.#write(from, next.position, length);
    this.#next = behind;
    const rawBytes = behind.position - next.position;
    const busy = this.#now() - begun;
    this.#handover?.wrote(behind.block - next.block, { bytes: length, rawBytes, isCompressed, busy });
    this.#words.publishDurable(behind.block);
    return length;
  }

  /** One step of growth of the file that is being filled. Returns whether one was due. Throws as `step` does. */
  growAhead(): boolean {
    const { slotSequence, position } = this.#next;
    const slotIndex = slotIndexOf(this.#assignment.geometry, slotSequence);
    const file = this.handleOf(slotIndex);
    // Until its first write, the file may hold a slot generation that awaits its flush.
    if (position === FIRST_BLOCK_POSITION || file.isGrown) return false;
    return this.#words.slotEnd(slotIndex, slotSequence) === NOT_ENDED && file.growAhead(position);
  }

  /** Whether closed blocks wait for the compressor. */
  get waits(): boolean {
    return this.#handover?.isHanded === true && this.#words.closedBlocks(this.#next.block) > this.#next.block;
  }

  stopCompressing(): void {
    this.#handover?.stop();
  }

  /** Tells the producer how long it waits for a small commit, in milliseconds. */
  tellCommitTime(milliseconds: number): void {
    this.#words.publishCommitTime(milliseconds);
  }

  /** Tells the producer that nothing more will become durable. */
  fail(): void {
    this.#words.publishFailed();
  }

  close(): void {
    for (const { file } of this.#files.splice(0)) file.closeSync();
  }

  /**
   * Accounts for and seals the blocks of the next write, which are all raw or all compressed. Compressed ones follow
   * each other in the file from where the first belongs, and leave the rest of their place as it was.
   */
  #batch(writable: number, end: number): Batch {
    const { slotSequence, position: writeStart } = this.#next;
    const base = slotBase(this.#assignment.geometry, slotSequence);
    let { block, position } = this.#next;
    const first = this.#handover?.compressed(slotSequence, block);
    const from = first ?? base + position;
    let length = 0;
    for (; block < writable && position < end; block += 1) {
      assert(isBlockAt(this.#view, base + position, block, slotSequence, position), 'blocks are written without gaps');
      const payloadBytes = payloadBytesAt(this.#view, base + position);
      const bytes = blockBytes(payloadBytes);
      assert(position + bytes <= end, 'a block ends inside its slot');
      if (position > writeStart && position + bytes - writeStart > WRITE_BYTES_MAX) break;
      if ((this.#handover?.compressed(slotSequence, block) ?? base + position) !== from + length) break;
      const payload = base + position + BLOCK_HEADER_BYTES;
      this.#offsets.accept(this.#view, payload, payload + payloadBytes);
      if (first !== undefined) placeBlock(this.#view, from + length, writeStart + length);
      length += this.#seal(from + length, writeStart, writeStart + length);
      position += bytes;
    }
    assert(length > 0, 'a closed block is in the current slot');
    return { from, length, isCompressed: first !== undefined, behind: { block, slotSequence, position } };
  }

  /** Returns the bytes of the block at `at`, which goes to `position` in the file. */
  #seal(at: number, writeStart: number, position: number): number {
    const payloadBytes = payloadBytesAt(this.#view, at);
    const payload = at + BLOCK_HEADER_BYTES;
    // The ring still holds older slot generations, whose records must not return to the file as padding.
    this.#quads.fill(0, (payload + payloadBytes) / QUAD_BYTES, (at + blockBytes(payloadBytes)) / QUAD_BYTES);
    const seed = blockSeed(this.#next.slotSequence, position);
    sealBlock(this.#view, at, writeStart, (from, to) => this.#checksum(from, to, seed));
    return blockBytes(payloadBytes);
  }

  #now(): number {
    return this.#target.clock?.monotonic() ?? 0;
  }

  #write(from: number, position: number, length: number): void {
    const { slotSequence } = this.#next;
    const slotIndex = slotIndexOf(this.#assignment.geometry, slotSequence);
    const { file, mode, bytes: fileBytes } = this.handleOf(slotIndex);
    assert(position + length <= fileBytes, 'a write stays within the size that the header of its file states');
    if (this.#written[slotIndex]?.slotSequence !== slotSequence)
      this.#written[slotIndex] = { slotSequence, ranges: [] };
    const { ranges } = this.#written[slotIndex];
    const last = ranges.at(-1);
    assert(position >= (last?.to ?? FIRST_BLOCK_POSITION), 'a write leaves the header and durable blocks as they are');
    if (last?.to === position) last.to += length;
    else ranges.push({ from: position, to: position + length });
    this.#eraser.wrote(file.path, position + length);
    try {
      const written = file.writeSync(this.#bytes, from, length, position);
      if (written !== length) throw shortWrite(file.path, written, length, position);
      if (mode === 'buffered') file.syncSync();
    } catch (error) {
      throw writeFailure(file.path, error);
    }
  }
}

/** Serves all lanes in turn. */
export class WalWriter {
  readonly #target: WalTarget;
  readonly #lanes: LaneWriter[] = [];
  readonly #commitTime = new CommitTime();
  readonly #eraser: SlotEraser;
  /** One for all lanes: a stream may move from lane to lane, and goes on where it ended. */
  #offsets: OffsetCheck | undefined;
  /** What a step threw: every later step throws the same, and no file is touched again. */
  #failure: { readonly error: unknown } | undefined;

  constructor(target: WalTarget) {
    this.#target = target;
    const writerOf = (lane: number): LaneWriter | undefined => this.#lanes.find((writer) => writer.lane === lane);
    this.#eraser = new SlotEraser(target.fileSystem, target.directory, writerOf);
  }

  addLane(assignment: LaneAssignment): LaneWriter {
    this.#offsets ??= new OffsetCheck(assignment.nextOffsets);
    const lane = new LaneWriter(assignment, this.#target, this.#offsets, this.#eraser);
    this.#lanes.push(lane);
    try {
      lane.open();
    } catch (error) {
      // Such a lane may be added again: it must not be marked as failed.
      if (isShortage(error)) this.#lanes.pop()?.close();
      throw error;
    }
    return lane;
  }

  /** One step of every lane. Returns the bytes written; 0 when all are idle. */
  step(): number {
    return this.#unlessFailed(() => {
      const begun = this.#target.clock?.monotonic();
      let bytes = 0;
      for (const lane of this.#lanes) bytes += lane.step();
      if (begun !== undefined && bytes > 0) this.#timed(bytes, begun);
      return bytes;
    });
  }

  /**
   * As `ParkedWatch.look`, for all lanes. A block that is closed sooner than a commit takes makes the rest of its turn
   * wait for two commits.
   */
  closeParked(): number {
    const now = this.#target.clock?.monotonic();
    const patience = now === undefined ? 0 : PAGE_TIME + Math.min(this.#commitTime.estimate, COMMIT_WAIT_MAX);
    let wait = Infinity;
    for (const lane of this.#lanes) wait = Math.min(wait, lane.parked.look(now ?? 0, patience));
    return wait;
  }

  /** One step of growth, for a moment without commits. Returns whether one was due. */
  growAhead(): boolean {
    return this.#unlessFailed(() => this.#lanes.some((lane) => lane.growAhead()));
  }

  #unlessFailed<T>(write: () => T): T {
    if (this.#failure !== undefined) throw this.#failure.error;
    try {
      return write();
    } catch (error) {
      this.#failure = { error };
      throw error;
    }
  }

  /** Writes all that is closed. It waits only for a block that the compressor is at. */
  drain(): void {
    for (const lane of this.#lanes) lane.stopCompressing();
    while (this.step() > 0 || this.#lanes.some((lane) => lane.waits));
  }

  /** The steps that erase the lanes, to be taken between those of `step`. Lanes with unflushed blocks were added. */
  erase(lanes: readonly LaneErasure[]): Iterator<void, void> {
    return this.#eraser.erase(lanes);
  }

  /** A block waits for the commits of all lanes, which come one after the other. */
  #timed(bytes: number, begun: number): void {
    this.#commitTime.note(bytes, (this.#target.clock?.monotonic() ?? 0) - begun);
    for (const lane of this.#lanes) lane.tellCommitTime(this.#commitTime.estimate);
  }

  /** Marks every lane as failed: one lost write stops the engine as a whole. */
  fail(): void {
    for (const lane of this.#lanes) lane.fail();
  }

  close(): void {
    for (const lane of this.#lanes.splice(0)) lane.close();
  }
}
