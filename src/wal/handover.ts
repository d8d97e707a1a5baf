/**
 * The WAL worker's side of compression for one lane. When compression should begin (see `CompressionPolicy`), it *hands
 * the lane over* to the compressor thread. The worker then writes only blocks that the compressor has *passed on*,
 * compressed or not, until it takes the lane back.
 */
import { BLOCK_HEADER_BYTES, blockBytes, blockSequenceAt, payloadBytesAt } from '../ring/block-format.ts';
import { CompressedAreas } from '../ring/compressed-areas.ts';
import { type RingGeometry, slotBase } from '../ring/geometry.ts';
import { type BlockPlace, HandoverWords } from '../ring/handover-words.ts';
import { BACKLOG_BYTES, CompressionPolicy, type TimedWrite } from './compression-policy.ts';
import { type CompressionState, countWrite } from './compression-state.ts';
import { planPieces, reusedBytesOf } from './piece-plan.ts';

/** How the WAL writer reaches the compressor. */
export interface CompressorLink {
  readonly state: CompressionState;
  /** Asks the store to start the compressor thread, because a lane should be handed over and none is running. */
  start(): void;
  /** Wakes the compressor after a lane was handed over. */
  wake(): void;
}

export class Handover {
  readonly #link: CompressorLink;
  readonly #geometry: RingGeometry;
  readonly #view: DataView;
  readonly #words: HandoverWords;
  readonly #areas: CompressedAreas;
  /** `undefined` in the mode `always`, in which the lane is handed over whenever the compressor runs. */
  readonly #policy: CompressionPolicy | undefined;
  /**
   * The lane is `returning` when the worker has asked for it back, but the compressor may still be working on a block.
   */
  #state: 'own' | 'handed' | 'returning' = 'own';
  /** One past the last block that the compressor has passed on. */
  #passed = 0;
  #stopped = false;
  /** Where `compressed` resumes its search: the ring index of a block in the area of this slot generation. */
  #cursor = { slotSequence: -1, at: 0 };

  /**
   * Returns `undefined` for a lane that is never compressed, because there is no compressor or the ring has no areas.
   */
  static of(ring: SharedArrayBuffer, geometry: RingGeometry, link?: CompressorLink): Handover | undefined {
    const areas = new CompressedAreas(ring, geometry);
    return link === undefined || areas.count === 0 ? undefined : new Handover(ring, geometry, areas, link);
  }

  private constructor(ring: SharedArrayBuffer, geometry: RingGeometry, areas: CompressedAreas, link: CompressorLink) {
    this.#link = link;
    this.#geometry = geometry;
    this.#view = new DataView(ring);
    this.#words = new HandoverWords(ring);
    this.#areas = areas;
    this.#policy = link.state.mode === 'auto' ? new CompressionPolicy() : undefined;
  }

  /** Whether closed blocks may be waiting for the compressor. */
  get isHanded(): boolean {
    return this.#state !== 'own';
  }

  /**
   * Hands the lane over or takes it back if that is due, and returns one past the last block that may be written now.
   * `next` is the first unwritten block, and `closed` is one past the last closed block. `end` is the position at which
   * the slot generation of `next` ends, or the slot's size if it has not ended yet.
   */
  writable(next: BlockPlace, closed: number, end: number): number {
    if (this.#state === 'own') return this.#handOver(next, closed, end) ?? closed;
    const words = this.#words;
    if (this.#state === 'handed') {
      const writes = words.nextBlock > next.block;
      const waiting = this.#waiting(next, closed, end);
      const ends = writes && this.#policy?.ends(waiting, this.#reusedShare.bind(this, next, waiting)) === true;
      if (ends || !words.served) this.#takeBack();
    }
    const isBack = this.#state === 'returning' && !words.busy;
    this.#passed = words.nextBlock;
    if (isBack) this.#state = 'own';
    // The compressor may have passed on blocks that were closed after the caller read `closed`.
    return isBack ? closed : Math.min(this.#passed, closed);
  }

  /** Returns the ring index of a writable block's compressed copy, or `undefined` if the block has none. */
  compressed(slotSequence: number, block: number): number | undefined {
    const area = block < this.#passed ? this.#areas.of(slotSequence) : undefined;
    if (area === undefined) return undefined;
    if (this.#cursor.slotSequence !== slotSequence) this.#cursor = { slotSequence, at: area.start };
    const cursor = this.#cursor;
    while (cursor.at < area.end && blockSequenceAt(this.#view, cursor.at) < block) {
      cursor.at += blockBytes(payloadBytesAt(this.#view, cursor.at));
    }
    return cursor.at < area.end && blockSequenceAt(this.#view, cursor.at) === block ? cursor.at : undefined;
  }

  /** Reports a finished write of `blocks` blocks to the policy and the statistics. */
  wrote(blocks: number, write: TimedWrite): void {
    this.#policy?.wrote(write);
    countWrite(this.#link.state, blocks, write.rawBytes, write.isCompressed ? write.bytes : undefined);
  }

  /** Ends compression for good. The compressor only finishes the block that it is working on. */
  stop(): void {
    this.#stopped = true;
    if (this.#state === 'handed') this.#takeBack();
  }

  /**
   * Hands the lane over if that is due, and then returns the first block that must wait for the compressor. Returns
   * `undefined` if the worker keeps the lane.
   */
  #handOver(next: BlockPlace, closed: number, end: number): number | undefined {
    const policy = this.#policy;
    // Blocks that the compressor passed on earlier are written first. In the mode `auto`, a handover also needs two
    // closed blocks, because the worker writes the first uncompressed to keep the disk busy while the compressor starts
    // on the second.
    if (this.#stopped || next.block < this.#passed || (policy !== undefined && closed - next.block < 2))
      return undefined;
    const words = this.#words;
    const waiting = this.#waiting(next, closed, end);
    const reusedShare = this.#reusedShare.bind(this, next, waiting);
    if (policy?.wouldBegin(waiting, reusedShare) === false) return undefined;
    if (!words.served) {
      if (words.ask()) this.#link.start();
      return undefined;
    }
    const first = policy === undefined ? next : this.#behind(next);
    words.next = first;
    words.wanted = true;
    this.#state = 'handed';
    policy?.begin();
    this.#link.wake();
    return first.block;
  }

  #takeBack(): void {
    this.#words.wanted = false;
    this.#state = 'returning';
  }

  /** Adds up the closed blocks of the current slot from `next` on, and stops counting at `BACKLOG_BYTES`. */
  #waiting(next: BlockPlace, closed: number, end: number): number {
    let place = next;
    while (place.block < closed && place.position < end && place.position - next.position < BACKLOG_BYTES) {
      place = this.#behind(place);
    }
    return place.position - next.position;
  }

  /** Estimates the share of the `bytes` bytes of blocks from `next` on that the flush would not compress again. */
  #reusedShare(next: BlockPlace, bytes: number): number {
    let reusedBytes = 0;
    for (let place = next; place.position < next.position + bytes; place = this.#behind(place)) {
      const at = slotBase(this.#geometry, place.slotSequence) + place.position;
      const payload = at + BLOCK_HEADER_BYTES;
      reusedBytes += reusedBytesOf(planPieces(this.#view, payload, payload + payloadBytesAt(this.#view, at)));
    }
    return reusedBytes / bytes;
  }

  #behind({ block, slotSequence, position }: BlockPlace): BlockPlace {
    const payloadBytes = payloadBytesAt(this.#view, slotBase(this.#geometry, slotSequence) + position);
    return { block: block + 1, slotSequence, position: position + blockBytes(payloadBytes) };
  }
}
