/**
 * The producer's side of a ring: hands out space in the open block, closes blocks, and moves from slot to slot. Runs on
 * the one thread that owns the lane and knows nothing of what the bytes mean.
 *
 * A generation of a slot is free again only when `release` says so; until then the ring is full and `reserve` answers
 * -1.
 */
import { assert } from '../base/assert.ts';
import type { ChangeGate } from '../base/change-gate.ts';
import type { FlushReason } from '../base/channels.ts';
import { alignUp, PAGE_BYTES } from '../base/bytes.ts';
import { BLOCK_BYTES_OFFERED, BLOCK_BYTES_TARGET } from '../limits/limits.ts';
import { BLOCK_HEADER_BYTES, resizeBlock, writeBlockHeader } from './block-format.ts';
import type { Doorbell } from './doorbell.ts';
import { FIRST_BLOCK_POSITION, type RingGeometry, slotBase, slotIndexOf } from './geometry.ts';
import { LaneWords } from './lane-words.ts';
import { LogPositions } from './log-positions.ts';

/** Where a lane goes on: after recovery, or 0 and 0 in a new store. */
export interface LaneStart {
  readonly slotSequence: number;
  readonly blockSequence: number;
}

export interface LaneIdentity {
  readonly lane: number;
  readonly storeId: Uint8Array;
}

/** Told of each step of a producer, inside the call that takes it. */
export interface ProducerObserver {
  /** The open block is about to close or be parked: maybe the last moment to write into it. */
  closing(): void;
  /** A block was published. `nextBlock` is one past its sequence, `logEnd` the log position one past its bytes. */
  closed(nextBlock: number, logEnd: number): void;
  /** A slot generation ended. */
  sealed(slot: SealedSlot, reason: FlushReason): void;
}

/** A slot generation that takes no more blocks. */
export interface SealedSlot {
  readonly slotSequence: number;
  /** End of its last block, as a position in the slot. */
  readonly endPosition: number;
  /** Sequence of its last block. */
  readonly lastBlock: number;
}

const NO_BLOCK = -1;
/** A tick with more calls than this is worth a block of its own, which saves parking after each. */
const SHARING_CALLS_MAX = 32;

export class RingProducer {
  readonly geometry: RingGeometry;
  /** The whole ring. Positions handed out index it. */
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly words: LaneWords;
  readonly positions: LogPositions;

  readonly #identity: LaneIdentity;
  readonly #doorbell: Pick<Doorbell, 'ring'>;
  readonly #observer: ProducerObserver;
  /** Slot generations up to this one are free. */
  #released: number;
  #slotSequence: number;
  /** Whether the current slot has been opened; otherwise its memory may still hold an unreleased slot generation. */
  #slotOpen = false;
  #base = 0;
  /** Log position at which the current slot generation begins. */
  #logStart = 0;
  #slotLimit = 0;
  #blockSequence: number;
  #blockStart = NO_BLOCK;
  /** Next free byte, as an index into the ring. */
  #position = 0;
  /** End of the space the open block may grow into. */
  #blockLimit = 0;
  /** Room behind that, for what is written as the block closes. */
  #withheld = 0;
  /** Where the open block is offered next. */
  #offerAt = Infinity;
  #hasHeaders = false;
  /** Whether the open block has been parked. */
  #isShared = false;
  /** Its limit while it is parked, and otherwise 0. Nothing fits meanwhile, so every write passes `reserve`. */
  #parkedLimit = 0;
  /** What it had withheld before that. */
  #parkedWithheld = 0;
  /** Of a shared block, the payload that earlier ticks have written. */
  #settledBytes = 0;
  /** Of this tick. */
  #calls = 0;
  /** While it is shut, the WAL worker hears of no block. */
  #gate: ChangeGate | undefined;
  /** The log position from which no block is opened. See `within`. */
  #pauseAt = Infinity;

  constructor(
    ring: SharedArrayBuffer,
    geometry: RingGeometry,
    identity: LaneIdentity,
    start: LaneStart,
    released: number,
    doorbell: Pick<Doorbell, 'ring'>,
    observer: ProducerObserver,
    positions: LogPositions = new LogPositions(geometry, start.slotSequence),
  ) {
    this.geometry = geometry;
    this.bytes = new Uint8Array(ring);
    this.view = new DataView(ring);
    this.words = new LaneWords(ring);
    this.positions = positions;
    this.#identity = identity;
    this.#doorbell = doorbell;
    this.#observer = observer;
    this.#slotSequence = start.slotSequence;
    this.#blockSequence = start.blockSequence;
    this.#released = released;
    assert(released < start.slotSequence, 'a lane starts behind what is released');
  }

  /** Sequence of the block that is open, or would be opened next. */
  get blockSequence(): number {
    return this.#blockSequence;
  }

  get slotSequence(): number {
    return this.#slotSequence;
  }

  /** Whether a block is open and holds at least one byte. */
  get hasOpenBlock(): boolean {
    return this.#blockStart !== NO_BLOCK;
  }

  /** Of the open block, with its header. */
  get openBytes(): number {
    return this.hasOpenBlock ? this.#position - this.#blockStart : 0;
  }

  /** Bytes used in the current slot generation. */
  get slotUsedBytes(): number {
    return this.#slotOpen ? this.#position - this.#base : 0;
  }

  /** Slot generations that are not free: the current one included, once open. */
  get slotsInUse(): number {
    return this.#slotSequence - this.#released - (this.#slotOpen ? 0 : 1);
  }

  /** Whether every slot is sealed, so that nothing can be written until one is released. */
  get isFull(): boolean {
    return this.#slotSequence - this.geometry.slots > this.#released;
  }

  /** Bytes that fit the open block right where it ends. */
  get room(): number {
    return this.#blockLimit - this.#position;
  }

  /** Whether `bytes` more fit the open block right where it ends. */
  fits(bytes: number): boolean {
    return this.#position + bytes <= this.#blockLimit;
  }

  /**
   * Finds room for `bytes` (a multiple of 8) in one block and returns its index in the ring; -1 when the ring is full.
   * Closes the open block, and seals the slot, when they have no room. The space is taken by `advance`.
   */
  reserve(bytes: number): number {
    if (this.fits(bytes) || (this.#resume() && this.fits(bytes))) return this.#position;
    if (this.logEnd >= this.#pauseAt) return -1;
    this.closeBlock();
    const needed = BLOCK_HEADER_BYTES + bytes;
    assert(FIRST_BLOCK_POSITION + needed <= this.geometry.slotBytes, 'no block of the ring is that large');
    if (this.#slotOpen && this.#position + needed > this.#slotLimit) this.sealSlot();
    if (!this.#slotOpen && !this.#openSlot()) return -1;
    // The first block of a slot generation may exceed the limit of its slot.
    this.#slotLimit = Math.max(this.#slotLimit, alignUp(this.#position + needed, PAGE_BYTES));
    this.#blockStart = this.#position;
    this.#position += BLOCK_HEADER_BYTES;
    this.#offerAt = this.#blockStart + BLOCK_BYTES_OFFERED;
    this.#blockLimit = Math.min(this.#blockStart + Math.max(BLOCK_BYTES_TARGET, needed), this.#slotLimit);
    this.words.touch(slotIndexOf(this.geometry, this.#slotSequence), this.#blockLimit - this.#base);
    return this.#position;
  }

  /**
   * Runs `write`, to which the ring looks full once the log has grown by `bytes`. The open block can still be filled,
   * so this never divides records that must share a block.
   */
  within(bytes: number, write: () => void): void {
    this.#pauseAt = this.logEnd + bytes;
    write();
    this.#pauseAt = Infinity;
  }

  /** Takes the space up to `end`, which lies in what `reserve` or `fits` granted. */
  advance(end: number): void {
    assert(end >= this.#position && end <= this.#blockLimit, 'space was not reserved');
    this.#position = end;
  }

  /** Sets aside `bytes` of the open block's room until it is closing. */
  withhold(bytes: number): void {
    assert(this.fits(bytes), 'space was not reserved');
    this.#blockLimit -= bytes;
    this.#withheld += bytes;
  }

  /** The open block holds a record with headers, and gets the version that says so. */
  markHeaders(): void {
    this.#hasHeaders = true;
  }

  /** Log position of an index handed out for the current slot generation. */
  logPositionOf(index: number): number {
    return this.#logStart + (index - this.#base);
  }

  /** Log position one past the last closed or open byte. */
  get logEnd(): number {
    return this.#logStart + this.slotUsedBytes;
  }

  /**
   * Publishes the open block, if it is worth a write, where the WAL worker has nothing else of this lane: it then
   * writes while this thread goes on. `elapsed`: milliseconds that this thread has been at it. Below the time of a
   * commit, that much more is not likely to come, and what does come would wait for a second commit.
   */
  offer(elapsed: () => number): void {
    this.repark();
    if (this.#position < this.#offerAt) return;
    this.#offerAt = this.#position + BLOCK_BYTES_OFFERED;
    if (this.words.allDurable(this.#blockSequence) && elapsed() >= this.words.commitTime) this.closeBlock();
  }

  beginTick(): void {
    this.#calls = 0;
  }

  /** Before a call returns to its caller, who may block the thread: what earlier ticks have parked is parked again. */
  repark(): void {
    this.#calls += 1;
    if (this.#isShared) this.#park();
  }

  /** Resumes the parked block to rewrite this tick's part, from `end` on. Returns false if it is not parked. */
  reopen(end: number): boolean {
    if (this.#parkedLimit === 0 || !this.#resume()) return false;
    // If the thread is terminated now, the block is written as its header has it, which must not split an atomic group.
    assert(end > this.#blockStart + BLOCK_HEADER_BYTES + this.#settledBytes, 'what earlier ticks have written stays');
    resizeBlock(this.view, this.#blockStart, this.#settledBytes, this.#hasHeaders);
    this.#position = end;
    this.withhold(this.#parkedWithheld);
    return true;
  }

  /** After a tick: leaves the block open for more, and lets the WAL worker close it if none comes in time. */
  park(): void {
    this.#park();
    this.#settledBytes = this.openBytes - BLOCK_HEADER_BYTES;
  }

  #park(): void {
    if (this.#calls > SHARING_CALLS_MAX) return void this.closeBlock();
    if (this.#parkedLimit > 0) return;
    if (this.openBytes <= BLOCK_HEADER_BYTES || this.#gate?.isOpen === false) return void this.closeBlock();
    this.#parkedWithheld = this.#withheld;
    this.#complete();
    this.#isShared = true;
    this.#offerAt = Infinity;
    this.#parkedLimit = this.#blockLimit;
    this.#blockLimit = 0;
    if (!this.words.park(this.#blockSequence)) this.#doorbell.ring();
  }

  /** Publishes the open block to the WAL worker. Returns whether there was one. */
  closeBlock(): boolean {
    if (this.#blockStart === NO_BLOCK) return false;
    if (this.#parkedLimit === 0) this.#complete();
    const start = this.#blockStart;
    this.#blockStart = NO_BLOCK;
    this.#blockLimit = this.#parkedLimit = 0;
    this.#isShared = false;
    this.#offerAt = Infinity;
    if (this.#position === start + BLOCK_HEADER_BYTES) {
      this.#position = start;
      return false;
    }
    this.#hasHeaders = false;
    this.#position = this.#base + alignUp(this.#position - this.#base, PAGE_BYTES);
    assert(this.#position <= this.#slotLimit, 'a block ends inside its slot');
    this.#blockSequence += 1;
    if (this.#gate === undefined || this.#gate.isOpen) this.#publish();
    else void this.#gate.ask();
    this.#observer.closed(this.#blockSequence, this.logEnd);
    return true;
  }

  /** Closed blocks stay in the ring while the gate is shut. */
  holdBehind(gate: ChangeGate): void {
    this.#gate = gate;
    gate.whenOpened(() => (this.#isShared ? this.closeBlock() : this.#publish()));
  }

  /** Returns false if the WAL worker has closed the block, which then stays as it was parked. */
  #resume(): boolean {
    if (this.#parkedLimit === 0) return true;
    if (!this.words.resume(this.#blockSequence)) return false;
    this.#blockLimit = this.#parkedLimit;
    this.#parkedLimit = 0;
    return true;
  }

  /** Makes the open block fit to be written as it is. */
  #complete(): void {
    this.#blockLimit += this.#withheld;
    this.#withheld = 0;
    this.#observer.closing();
    const start = this.#blockStart;
    const payloadBytes = this.#position - start - BLOCK_HEADER_BYTES;
    if (this.#isShared) {
      resizeBlock(this.view, start, payloadBytes, this.#hasHeaders);
      return;
    }
    const block = {
      lane: this.#identity.lane,
      storeId: this.#identity.storeId,
      slotSequence: this.#slotSequence,
      blockSequence: this.#blockSequence,
      position: start - this.#base,
      payloadBytes,
    };
    if (payloadBytes > 0) writeBlockHeader(this.view, start, block, this.#hasHeaders);
  }

  #publish(): void {
    this.words.publishClosed(this.#blockSequence);
    this.#doorbell.ring();
  }

  /** Ends the current slot generation; `undefined` when it holds nothing. The next `reserve` opens another. */
  sealSlot(reason: FlushReason = 'full'): SealedSlot | undefined {
    this.closeBlock();
    if (!this.#slotOpen || this.#position === this.#base + FIRST_BLOCK_POSITION) return undefined;
    const sealed = {
      slotSequence: this.#slotSequence,
      endPosition: this.#position - this.#base,
      lastBlock: this.#blockSequence - 1,
    };
    const slotIndex = slotIndexOf(this.geometry, this.#slotSequence);
    this.words.setReason(slotIndex, reason);
    this.words.publishSlotEnd(slotIndex, this.#slotSequence, sealed.endPosition);
    this.#doorbell.ring();
    this.#slotOpen = false;
    this.#slotSequence += 1;
    this.positions.endSlotGeneration(sealed.endPosition);
    this.#logStart = this.positions.of(this.#slotSequence, 0);
    this.#observer.sealed(sealed, reason);
    return sealed;
  }

  /** Frees a slot generation and all older ones: their records are safe elsewhere. */
  release(slotSequence: number): void {
    assert(slotSequence > this.#released, 'slots are released in order');
    assert(slotSequence < this.#slotSequence, 'only sealed slots are released');
    this.#released = slotSequence;
  }

  #openSlot(): boolean {
    if (this.isFull) return false;
    this.#base = slotBase(this.geometry, this.#slotSequence);
    const slotIndex = slotIndexOf(this.geometry, this.#slotSequence);
    this.#slotLimit = this.#base + this.words.slotLimit(slotIndex, this.geometry.slotBytes);
    this.#position = this.#base + FIRST_BLOCK_POSITION;
    this.#slotOpen = true;
    return true;
  }
}
