/**
 * Plans a window: reads entries from the index until the window is full, numbers their slots and groups them into
 * strands.
 */
import { releaseIfWorthIt } from '../../base/release-memory.ts';
import { Slicer } from '../../base/slices.ts';
import { KIB } from '../../limits/limits.ts';
import { FeedEntries, GAP, isGap } from '../../record/feed-entries.ts';
import { type FeedPage, readEntries } from '../../record/feed-page.ts';
import type { FeedIndex } from '../index/feed-index.ts';
import { type SlotEntries, type Strand, StrandBuilder } from './strand.ts';

export const STRANDS_MAX: number = 2 ** 15;
const USUAL_ENTRY_BYTES = 6;
const PAGES_BYTES_MAX: number = 256 * KIB;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { entry: 0.25 };

export class WindowPlan {
  strands: readonly Strand[] = [];
  slots: number = 0;
  /** The position at which the next window begins. */
  nextPosition: number;
  /** Whether the index returned fewer bytes than were requested, which means that it had no more pages to give. */
  isShort: boolean = false;
  /**
   * The *holes*, which are gaps that the index records as lost. Each takes three numbers: the slot that follows it, its
   * first position, and one past its last position.
   */
  readonly holes: number[] = [];
  readonly #to: number;
  #slotsMax: number;
  #builder = new StrandBuilder();
  #columns: readonly Float64Array[] = [];
  /** These map slots to positions: from the slot `#starts[i]` to the next start, position = slot + `#shifts[i]`. */
  readonly #starts: number[] = [];
  readonly #shifts: number[] = [];
  #stretch = 0;

  constructor(from: number, to: number, slotsMax: number) {
    this.nextPosition = from;
    this.#to = to;
    this.#slotsMax = slotsMax;
  }

  async fill(index: FeedIndex, check: () => void): Promise<SlotEntries> {
    await this.#addPages(index, check);
    this.strands = this.#builder.finish();
    const entries = this.#builder.bySlot();
    this.#columns = this.#builder.columns;
    this.#builder = new StrandBuilder();
    return entries;
  }

  /** Frees the memory of the entries. The strands and the result of `fill` must not be searched afterwards. */
  release(): void {
    this.#columns.forEach(releaseIfWorthIt);
  }

  async #addPages(index: FeedIndex, check: () => void): Promise<void> {
    const slicer = new Slicer();
    const entries = new FeedEntries();
    for (let bytesMin = 64; !this.isShort && this.#room() > 0; bytesMin *= 4) {
      check();
      const maxBytes = Math.min(PAGES_BYTES_MAX, bytesMin + USUAL_ENTRY_BYTES * this.#room());
      const { pages, nextPosition } = await index.pages(this.nextPosition, maxBytes);
      let bytes = 0;
      for (const page of pages) {
        this.#addPage(page, entries);
        if (this.#room() <= 0) return;
        bytes += page.bytes.length;
        const pause = slicer.spend(WORK.entry * entries.length);
        if (pause !== undefined) await pause;
      }
      this.#loseTo(nextPosition);
      this.isShort = bytes < maxBytes;
    }
  }

  /** Returns the position of `slot`. Successive calls must not ask for lower slots. */
  positionOf(slot: number): number {
    if (slot === this.slots) return this.nextPosition;
    const starts = this.#starts;
    while (this.#stretch + 1 < starts.length && (starts[this.#stretch + 1] as number) <= slot) this.#stretch += 1;
    return slot + (this.#shifts[this.#stretch] as number);
  }

  #room(): number {
    return Math.min(this.#slotsMax - this.slots, this.#to - this.nextPosition);
  }

  #addPage(page: FeedPage, entries: FeedEntries): void {
    entries.length = 0;
    let position = page.nextPosition - readEntries(page.bytes, entries);
    this.#loseTo(position);
    for (let at = 0; at < entries.length && this.#room() > 0; position += entries.count(at++)) {
      const passed = this.nextPosition - position;
      const count = entries.count(at) - passed;
      if (count <= 0) continue;
      const streamId = entries.streamId(at);
      if (streamId === GAP) this.#loseTo(this.nextPosition + count);
      else if (isGap(streamId)) this.nextPosition += count;
      else this.#add(streamId, entries.firstOffset(at) + passed, Math.min(count, this.#room()), entries.epoch(at));
    }
  }

  #loseTo(position: number): void {
    if (position <= this.nextPosition) return;
    const { holes } = this;
    const to = Math.min(position, this.#to);
    if (holes.at(-3) === this.slots) holes[holes.length - 1] = to;
    else holes.push(this.slots, this.nextPosition, to);
    this.nextPosition = position;
  }

  #add(streamId: number, firstOffset: number, count: number, epoch: number): void {
    this.#builder.add(streamId, firstOffset, count, epoch);
    if (this.#builder.size === STRANDS_MAX) this.#slotsMax = this.slots + count;
    const shift = this.nextPosition - this.slots;
    if (this.slots === 0 || shift !== this.#shifts[this.#shifts.length - 1]) {
      this.#starts.push(this.slots);
      this.#shifts.push(shift);
    }
    this.slots += count;
    this.nextPosition += count;
  }
}
