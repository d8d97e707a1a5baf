/**
 * The WAL worker's side of compression for one lane: hands it to the compressor and takes it back as the policy says,
 * and finds the blocks that came back compressed. It compresses nothing itself.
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
  /** A lane would be handed over, but no compressor runs. */
  start(): void;
  /** A lane was handed over. */
  wake(): void;
}

export class Handover {
  readonly #link: CompressorLink;
  readonly #geometry: RingGeometry;
  readonly #view: DataView;
  readonly #words: HandoverWords;
  readonly #areas: CompressedAreas;
  /** `undefined`: every block is compressed. */
  readonly #policy: CompressionPolicy | undefined;
  /** `returning`: the compressor may still be at a block. */
  #state: 'own' | 'handed' | 'returning' = 'own';
  /** One past the last block that the compressor has passed on. */
  #passed = 0;
  #stopped = false;
  /** In the area of that slot generation, the first block that is not written yet. */
  #cursor = { slotSequence: -1, at: 0 };

  /** `undefined` where the lane is never compressed. */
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
   * One past the last block that may be written now, of those from `next` to `closed`. `end`: of the slot generation of
   * `next`, as far as it is known.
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
    // The compressor may have passed on blocks that were closed after the caller looked.
    return isBack ? closed : Math.min(this.#passed, closed);
  }

  /** Where the compressed form of a writable block lies in the ring; `undefined` when it has none. */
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

  /** So many blocks were written. */
  wrote(blocks: number, write: TimedWrite): void {
    this.#policy?.wrote(write);
    countWrite(this.#link.state, blocks, write.rawBytes, write.isCompressed ? write.bytes : undefined);
  }

  /** No more blocks wait for the compressor than the one that it is at. */
  stop(): void {
    this.#stopped = true;
    if (this.#state === 'handed') this.#takeBack();
  }

  /** Returns what `writable` does if it hands the lane over. */
  #handOver(next: BlockPlace, closed: number, end: number): number | undefined {
    const policy = this.#policy;
    // Under a backlog the disk goes on with one raw block meanwhile, and what came back compressed is written first.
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

  /** Bytes of the closed blocks from `next` on, counted up to a backlog. */
  #waiting(next: BlockPlace, closed: number, end: number): number {
    let place = next;
    while (place.block < closed && place.position < end && place.position - next.position < BACKLOG_BYTES) {
      place = this.#behind(place);
    }
    return place.position - next.position;
  }

  /** How much of the blocks in `bytes` from `next` on the flush would not compress again. */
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
