/**
 * The WAL makes appends durable long before a flush stores them in a segment. A sync is slow, so all streams share it:
 * one thread, the WAL worker, writes whatever was appended during its previous write.
 *
 * A *frame* holds consecutive records of one stream, a tracking update or a truncation. A *block* holds frames under
 * one checksum, takes whole pages of 4 KiB, and is numbered within its lane by its *block sequence*. Slots are reused
 * in turn. Each use is a *slot generation*, numbered by its *slot sequence*, and overwrites the same *slot file*. A
 * *position* counts bytes from the start of a slot or its file, and a *ring index* from the start of the ring. A lane's
 * *geometry* is the number and size of its slots.
 *
 * An append becomes durable in this order:
 *
 * 1. The appending thread encodes frames into the ring and *closes* the block, which hands it to the WAL worker. It
 *    rings the *doorbell*, a shared counter on which the worker sleeps (`wal-loop.ts`).
 * 2. The worker may *hand the lane over* to the compressor thread, which then gets each block first (`handover.ts`).
 *    That thread compresses groups of frames, called *pieces*, into an *area*: spare ring memory that belongs to one
 *    slot generation. The option `wal.compression` sets the *mode*: `always`, `never`, or `auto`, which compresses only
 *    while blocks pile up before a slow disk.
 * 3. `WalWriter` checks the offsets, adds the checksums, and writes and syncs the closed blocks together. That is a
 *    *commit*.
 * 4. It publishes in shared memory how many blocks are durable, and the appending thread acknowledges them.
 *
 * Between commits, the worker extends files with zeros (`growing-file.ts`) and erases flushed blocks (`eraser.ts`).
 *
 * After a crash, `recovery.ts` reads each file into its slot. It finds the valid blocks in this *image* (`scan.ts`),
 * and then the *log*: the unbroken sequence of unflushed blocks (`log-walk.ts`). A *torn write*, which only partly
 * reached the disk, is dropped from its first invalid block on. Recovery refuses corruption unless the user asks for a
 * *salvage* (`salvage.ts`). A *shutdown marker* is a file which says that a lane has nothing to recover.
 *
 * These invariants hold:
 *
 * - A lane has at most one write in flight, within one slot. So only its last write can be torn.
 * - Nothing in a write is acknowledged until all of it is durable, and no write changes a durable, unflushed block.
 * - Each block records its *write start*, the position at which its write began. All earlier bytes of the slot
 *   generation were durable by then.
 * - A failed write or sync stops all lanes and is never retried, because nobody knows what the disk then holds.
 *
 * The store's *lock* lets only one process write to its directory. A *coded error* is a `MillraceError`. `Sliced`
 * functions yield estimates of their work in microseconds, so that the caller can let the event loop run.
 * `docs/internals/formats/wal.md` has the stored format.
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
/**
 * An appending thread may *park* a block: leave it unclosed, so that later appends can share its page and its write.
 * The WAL worker waits at least this many milliseconds before it closes a parked block.
 */
const PAGE_TIME = 3;
/** The duration of a commit is added to `PAGE_TIME`, up to this many milliseconds. */
const COMMIT_WAIT_MAX = 7;

/** What the writer needs to serve a lane: plain data that survives `postMessage`. */
export interface LaneAssignment {
  readonly lane: number;
  readonly ring: SharedArrayBuffer;
  /** The WebAssembly memory behind `ring`, if known: checksums are then computed in place. */
  readonly memory?: object | undefined;
  readonly geometry: RingGeometry;
  readonly start: LaneStart;
  /** The next offset of each stream after recovery, by stream id. The first lane that is added supplies it for all. */
  readonly nextOffsets: Float64Array;
  /** Lets the worker check that this process still holds the store's lock. The first lane supplies it for all. */
  readonly fence?: FenceData | undefined;
  /**
   * Whether the store is removed when it closes, so that its writes need no sync. The first lane decides this for all.
   */
  readonly isTemporary?: boolean;
}

/** Where and how the lanes' files are written. */
export interface WalTarget {
  readonly fileSystem: FileSystem;
  /** Directory of the slot files, which exist. */
  readonly directory: string;
  /** Times the commits, so that the writer can tell the appending threads how long one takes. */
  readonly clock?: Clock | undefined;
  /** Without this link to the compressor thread, no block is compressed. */
  readonly compressor?: CompressorLink | undefined;
}

/** The blocks of one write: `length` bytes at `from` in the ring. */
interface Batch {
  readonly from: number;
  readonly length: number;
  readonly isCompressed: boolean;
  /** The place of the first block after this write. */
  readonly behind: BlockPlace;
}

/** Writes the closed blocks of one lane to its slot files, in order. */
class LaneWriter implements WrittenLane {
  readonly parked: ParkedWatch;
  readonly #assignment: LaneAssignment;
  readonly #target: WalTarget;
  readonly #words: LaneWords;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** The ring as 8-byte elements. V8 fills shared memory element by element, so wide elements zero it faster. */
  readonly #quads: Float64Array;
  readonly #checksum: RangeChecksum;
  readonly #offsets: OffsetCheck;
  readonly #eraser: SlotEraser;
  readonly #files: GrowingFile[] = [];
  /** By slot index, the slot generation that this writer last wrote to the file, and the ranges that it wrote. */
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
    // Slot generations from before this opening still await their flush. If this file may hold one, all of it is
    // needed.
    const recovered = slotIndex + Math.floor((start.slotSequence - 1 - slotIndex) / geometry.slots) * geometry.slots;
    return recovered > flushed.slotSequence ? [{ from: FIRST_BLOCK_POSITION, to: geometry.slotBytes }] : [];
  }

  get mode(): SlotWriteHandle['mode'] {
    return this.#files[0]?.mode ?? 'buffered';
  }

  /**
   * Writes the next closed blocks of one slot in one call, makes them durable, and tells the appending thread. The call
   * takes at most `WRITE_BYTES_MAX`, unless a single block is larger. Returns the bytes written, or 0 if no block was
   * ready. After it throws, the caller must never write this lane again.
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

  /**
   * Extends the current slot's file by one step, if it needs that. Returns whether it did, and throws as `step` does.
   */
  growAhead(): boolean {
    const { slotSequence, position } = this.#next;
    const slotIndex = slotIndexOf(this.#assignment.geometry, slotSequence);
    const file = this.handleOf(slotIndex);
    // Before the first write of this slot generation, the file may still hold an older one that awaits its flush.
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

  /** Tells the appending thread how many milliseconds a small commit takes. */
  tellCommitTime(milliseconds: number): void {
    this.#words.publishCommitTime(milliseconds);
  }

  /** Tells the appending thread that no further block will become durable. */
  fail(): void {
    this.#words.publishFailed();
  }

  close(): void {
    for (const { file } of this.#files.splice(0)) file.closeSync();
  }

  /**
   * Selects the blocks of the next write, checks their offsets and adds their checksums. The blocks are either all
   * uncompressed or all compressed. Compressed blocks are written back to back, from the position of the first. The
   * next write still begins where they would have ended uncompressed, so reuse of slots and recovery need no special
   * rules. The file keeps its old bytes in between.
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

  /**
   * Zeroes the padding of the block at ring index `at`, and adds its write start and checksum. The block will be
   * written to `position` in the file. Returns its size with the padding.
   */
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
  /**
   * All lanes share the check, because another thread may take over a stream, whose offsets then continue in that
   * thread's lane.
   */
  #offsets: OffsetCheck | undefined;
  /** The error of the first step that failed. Every later step throws it again without touching a file. */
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
      // The process is out of file descriptors. The lane may be added again later, so remove it from the list, where
      // `fail` would mark it as failed for good.
      if (isShortage(error)) this.#lanes.pop()?.close();
      throw error;
    }
    return lane;
  }

  /** Makes at most one commit for each lane. Returns the bytes written, or 0 if no lane had a block ready. */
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
   * Closes the blocks that have stayed parked for too long (see `ParkedWatch`), and returns the milliseconds until the
   * next call is due. From the call that first finds a block parked, the worker waits for `PAGE_TIME` plus the time of
   * a commit (at most `COMMIT_WAIT_MAX`). If the block were closed sooner, appends that just miss it would wait for its
   * commit and then for their own.
   */
  closeParked(): number {
    const now = this.#target.clock?.monotonic();
    const patience = now === undefined ? 0 : PAGE_TIME + Math.min(this.#commitTime.estimate, COMMIT_WAIT_MAX);
    let wait = Infinity;
    for (const lane of this.#lanes) wait = Math.min(wait, lane.parked.look(now ?? 0, patience));
    return wait;
  }

  /** Extends one slot file by a step while there is nothing to commit. Returns whether any file needed that. */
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

  /** Writes all closed blocks. It ends compression first, so it waits only for blocks already being compressed. */
  drain(): void {
    for (const lane of this.#lanes) lane.stopCompressing();
    while (this.step() > 0 || this.#lanes.some((lane) => lane.waits));
  }

  /**
   * Returns an iterator that erases the lanes' flushed blocks bit by bit. The caller advances it between calls of
   * `step`. Every lane that has unflushed blocks must have been passed to `addLane`, or those blocks would be erased
   * too.
   */
  erase(lanes: readonly LaneErasure[]): Iterator<void, void> {
    return this.#eraser.erase(lanes);
  }

  /** Times a step over all lanes as one commit, because a block may have to wait for each lane's write in turn. */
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
