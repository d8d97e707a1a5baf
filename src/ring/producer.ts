/**
 * The ring is the shared memory through which one appending thread hands bytes to the *WAL worker*, the thread that
 * writes the WAL. Neither takes a lock, copies the bytes or sends a message for an append. In this folder, the
 * *producer* is whichever thread appends to the lane, and the *store's thread* is the one that opened the store.
 *
 * A ring is divided into slots (`geometry.ts`), which are used in rotation. One use of a slot is a *slot generation*.
 * It holds *blocks* (`block-format.ts`), each a series of *frames*, which encode records, tracking updates and
 * truncations. Slot generations and blocks have rising *sequence* numbers. A *position* counts bytes in a slot, an
 * *index* in the whole ring, and a *log position* in all that the lane has written (`log-positions.ts`).
 *
 * The threads coordinate through *words*, which are integers in the ring's first 64 KiB (`lane-words.ts`), and wake the
 * WAL worker with the *doorbell* (`doorbell.ts`). A third thread, the *compressor*, may compress blocks before they are
 * written (`handover-words.ts`, `compressed-areas.ts`).
 *
 * Every byte has one writer at a time, and no thread sees a partial write, because a block passes through four states:
 * 1. **Open.** The producer writes frames and the header.
 * 2. **Closed.** The producer has *published* the block by storing a word. The WAL worker completes the header with the
 *    checksum, pads the block and writes it. One WAL write with its sync is a *commit*.
 * 3. **Durable.** The block is read-only, and readers may use it. A flush waits until the whole slot is sealed and
 *    durable.
 * 4. **Released.** The slot's segment is stored and readers no longer use the slot, so the producer may overwrite it.
 *    If no slot is free, the ring is *full*.
 *
 * A diskless store has a ring but no WAL worker. Its blocks get no checksum, and a slot is flushed once it is sealed.
 *
 * Several *ticks* (callbacks of the event loop, each with its promise callbacks) can share a block. Whenever the
 * application's code runs, such a *shared* block is *parked*: it is complete and valid, and the WAL worker may close
 * it, in case the producer is blocked or gone. The producer *resumes* the block to add more.
 *
 * `RingProducer` is the producer's side. It hands out space in the open block, closes blocks and seals slots. It does
 * not know what the frames mean.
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

/**
 * The sequences of the slot generation and the block with which an opened lane begins. Both are 0 in a new or diskless
 * store, and otherwise come from the WAL. A value named `flushed` has the last flushed sequences instead.
 */
export interface LaneStart {
  readonly slotSequence: number;
  readonly blockSequence: number;
}

export interface LaneIdentity {
  readonly lane: number;
  readonly storeId: Uint8Array;
}

/** Is told of each step that a `RingProducer` takes, synchronously. */
export interface ProducerObserver {
  /**
   * Called before the open block is parked, and before it is closed unless it is parked then. This may be the
   * observer's last chance to write into it.
   */
  closing(): void;
  /**
   * Called when a block has been closed. `nextBlock` is the next block's sequence, and `logEnd` the log position of the
   * closed block's end.
   */
  closed(nextBlock: number, logEnd: number): void;
  /** Called when a slot generation has been sealed. */
  sealed(slot: SealedSlot, reason: FlushReason): void;
}

/** A slot generation that takes no more blocks. */
export interface SealedSlot {
  readonly slotSequence: number;
  /** The position in the slot at which the last block ends. */
  readonly endPosition: number;
  /** The sequence of the last block. */
  readonly lastBlock: number;
}

const NO_BLOCK = -1;
/**
 * If a tick makes more calls than this, its block is closed instead of parked. That many appends are worth a block of
 * their own, and parking the block after each call would cost more than sharing it saves.
 */
const SHARING_CALLS_MAX = 32;

export class RingProducer {
  readonly geometry: RingGeometry;
  /** The whole ring. The indexes that `reserve` returns point into it. */
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly words: LaneWords;
  readonly positions: LogPositions;

  readonly #identity: LaneIdentity;
  readonly #doorbell: Pick<Doorbell, 'ring'>;
  readonly #observer: ProducerObserver;
  /** The sequence of the newest slot generation that is free. All older ones are free too. */
  #released: number;
  #slotSequence: number;
  /**
   * Whether the current slot generation has begun to use its slot. Until then, the slot may still hold an unreleased
   * one.
   */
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
  /** The bytes after `#blockLimit` that are set aside for what the observer writes in `closing`. */
  #withheld = 0;
  /** The index that the open block must reach before `offer` next considers closing it. */
  #offerAt = Infinity;
  #hasHeaders = false;
  /** Whether the open block has ever been parked. */
  #isShared = false;
  /**
   * While the block is parked, this saves its `#blockLimit`, and otherwise it is 0. `#blockLimit` is 0 for that time,
   * so that nothing fits and every write has to resume the block first.
   */
  #parkedLimit = 0;
  /** The value that `#withheld` had before the block was parked. */
  #parkedWithheld = 0;
  /** The bytes of frames that earlier ticks have written into the shared block. */
  #settledBytes = 0;
  /** The number of appending calls in this tick. */
  #calls = 0;
  /**
   * While this gate is shut, closed blocks are not published. For example, a store with a replica keeps it shut until
   * it has made sure that no other store writes to that replica.
   */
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

  /** Whether a block is open. */
  get hasOpenBlock(): boolean {
    return this.#blockStart !== NO_BLOCK;
  }

  /** The bytes of the open block, including its header. */
  get openBytes(): number {
    return this.hasOpenBlock ? this.#position - this.#blockStart : 0;
  }

  /** Bytes used in the current slot generation. */
  get slotUsedBytes(): number {
    return this.#slotOpen ? this.#position - this.#base : 0;
  }

  /** The number of slot generations that are not released, including the current one once it has begun. */
  get slotsInUse(): number {
    return this.#slotSequence - this.#released - (this.#slotOpen ? 0 : 1);
  }

  /** Whether every slot is sealed, so that nothing can be written until one is released. */
  get isFull(): boolean {
    return this.#slotSequence - this.geometry.slots > this.#released;
  }

  /** The bytes that can still be added to the open block. It is negative while the block is parked. */
  get room(): number {
    return this.#blockLimit - this.#position;
  }

  /** Whether `bytes` more can be added to the open block. Nothing fits while the block is parked. */
  fits(bytes: number): boolean {
    return this.#position + bytes <= this.#blockLimit;
  }

  /**
   * Finds room for `bytes` in one block and returns its index in the ring, or -1 if the ring is full or the limit of
   * `within` is reached. It closes the open block, and seals the slot, if they lack the room. The caller then takes the
   * space with `advance`.
   */
  reserve(bytes: number): number {
    if (this.fits(bytes) || (this.#resume() && this.fits(bytes))) return this.#position;
    if (this.logEnd >= this.#pauseAt) return -1;
    this.closeBlock();
    const needed = BLOCK_HEADER_BYTES + bytes;
    assert(FIRST_BLOCK_POSITION + needed <= this.geometry.slotBytes, 'no block of the ring is that large');
    if (this.#slotOpen && this.#position + needed > this.#slotLimit) this.sealSlot();
    if (!this.#slotOpen && !this.#openSlot()) return -1;
    // The store may limit a slot to less than its full size (`LaneWords.slotLimit`). The first block of a slot
    // generation may exceed that limit, so that a large record or atomic append always fits.
    this.#slotLimit = Math.max(this.#slotLimit, alignUp(this.#position + needed, PAGE_BYTES));
    this.#blockStart = this.#position;
    this.#position += BLOCK_HEADER_BYTES;
    this.#offerAt = this.#blockStart + BLOCK_BYTES_OFFERED;
    this.#blockLimit = Math.min(this.#blockStart + Math.max(BLOCK_BYTES_TARGET, needed), this.#slotLimit);
    this.words.touch(slotIndexOf(this.geometry, this.#slotSequence), this.#blockLimit - this.#base);
    return this.#position;
  }

  /**
   * Runs `write`, and makes `reserve` report a full ring once the log has grown by `bytes`. The open block can still be
   * filled, so this never divides records that must share a block.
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

  /** Sets aside `bytes` of the open block's room for what the observer writes in `closing`. */
  withhold(bytes: number): void {
    assert(this.fits(bytes), 'space was not reserved');
    this.#blockLimit -= bytes;
    this.#withheld += bytes;
  }

  /**
   * Notes that a record in the open block has headers (pairs of name and value). Such a block gets a newer format
   * version.
   */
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
   * Called after an append. It calls `repark`, and then closes the open block in the middle of a tick if the WAL worker
   * has nothing else of this lane to write, so that encoding and writing overlap. It checks once for every 64 KiB, and
   * never closes a shared block or one of a diskless store for this reason.
   *
   * `elapsed` returns the milliseconds since the tick began. The block stays open until the tick has lasted as long as
   * a commit takes. A shorter tick is likely to end soon, and its remaining appends would then wait for this block's
   * commit as well as their own.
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

  /**
   * Parks a shared block again, or closes it if the tick has made too many calls. Every appending call does this before
   * it returns, because the application may then block the thread, which must not keep the appends of earlier ticks off
   * the disk.
   */
  repark(): void {
    this.#calls += 1;
    if (this.#isShared) this.#park();
  }

  /**
   * Resumes the parked block and moves its end back to `end`, so that this tick can extend its last frame. Returns
   * false if the block is not parked, or the WAL worker has closed it.
   */
  reopen(end: number): boolean {
    if (this.#parkedLimit === 0 || !this.#resume()) return false;
    // If this thread is terminated now, the WAL gets the block as its header describes it, while the frames of this
    // tick may be half rewritten. So the header is shrunk to the frames of earlier ticks, and cannot cover only a part
    // of an append that must be atomic.
    assert(end > this.#blockStart + BLOCK_HEADER_BYTES + this.#settledBytes, 'what earlier ticks have written stays');
    resizeBlock(this.view, this.#blockStart, this.#settledBytes, this.#hasHeaders);
    this.#position = end;
    this.withhold(this.#parkedWithheld);
    return true;
  }

  /**
   * Called after a tick. Leaves the block open for later ticks, and lets the WAL worker close it if none comes in time.
   * The block is closed instead if it is empty, the tick has made too many calls, or `#gate` is shut.
   */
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

  /**
   * Closes the open block, and publishes it to the WAL worker unless `#gate` is shut. Returns false if no block is
   * open, or if it is empty and therefore dropped.
   */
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

  /** Keeps closed blocks from the WAL worker whenever `gate` is shut, and publishes them when it opens. */
  holdBehind(gate: ChangeGate): void {
    this.#gate = gate;
    gate.whenOpened(() => (this.#isShared ? this.closeBlock() : this.#publish()));
  }

  /**
   * Takes the block back if it is parked. Returns false if the WAL worker has closed it, and the block must then stay
   * as it was parked.
   */
  #resume(): boolean {
    if (this.#parkedLimit === 0) return true;
    if (!this.words.resume(this.#blockSequence)) return false;
    this.#blockLimit = this.#parkedLimit;
    this.#parkedLimit = 0;
    return true;
  }

  /** Lets the observer finish its frames and writes the header, so that the open block can go to the WAL as it is. */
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

  /**
   * Seals the current slot generation and returns it, or returns `undefined` if it is empty. The next `reserve` begins
   * another.
   */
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

  /** Frees a slot generation and all older ones, whose records are now in segments. */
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
