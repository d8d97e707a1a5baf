/** The entries of a window that point at ascending offsets of one stream, in one epoch. */
import { numberAt } from '../../record/run-columns.ts';

const FIELDS = 3;
const NONE: readonly number[] = [];

export class Strand {
  /** Among those of its window. */
  readonly index: number;
  readonly streamId: number;
  readonly epoch: number;
  /** The offsets [`from`, `to`) have yet to be located. */
  from: number;
  to: number;
  /** As the coordinator last said; `Infinity` for a deleted stream. */
  logStart: number = 0;
  /** The stream's epoch in the coordinator's first answer. */
  storedEpoch: number = -1;
  /** Its high watermark in the last one. */
  storedEnd: number = 0;
  /** Whether a run of it lacks records, as after key compaction. */
  hasGaps: boolean = false;
  /** The offsets of its stream's expiry markers, if the reader is to be told of them. */
  expired: readonly number[] = NONE;
  /** Another process has truncated the stream since the first. */
  isTruncated: boolean = false;
  /** `logStart` is no older than this moment of `Removals.trims`, and this look at other processes. */
  trimsSeen: number = 0;
  looksSeen: number = 0;
  /** First offset, next offset and first slot of each entry, from `#start` to `#end`. */
  readonly #entries: Float64Array;
  readonly #start: number;
  readonly #end: number;
  /** Where the last search ended: most go on from there. */
  #at: number;

  constructor(index: number, streamId: number, epoch: number, entries: Float64Array, start: number, end: number) {
    this.index = index;
    this.streamId = streamId;
    this.epoch = epoch;
    this.from = numberAt(entries, start);
    this.to = numberAt(entries, end - FIELDS + 1);
    this.#entries = entries;
    this.#at = this.#start = start;
    this.#end = end;
  }

  /** The slot of the first offset in [`from`, `to`) that has one, or else `Infinity`. */
  firstSlot(from: number, to: number): number {
    const offset = this.nextOffset(from);
    if (offset >= to) return Infinity;
    return (this.#entries[this.#at + 2] as number) + offset - (this.#entries[this.#at] as number);
  }

  /** The first offset from `from` on that has a slot, or else `Infinity`. */
  nextOffset(from: number): number {
    const entries = this.#entries;
    let at = this.#at;
    while (at > this.#start && (entries[at - FIELDS + 1] as number) > from) at -= FIELDS;
    while (at < this.#end && (entries[at + 1] as number) <= from) at += FIELDS;
    this.#at = at;
    return at === this.#end ? Infinity : Math.max(from, entries[at] as number);
  }
}

/** The entries of a window in the order of their slots. */
export class SlotEntries {
  readonly #rows: Float64Array;
  #row = 0;
  /** The first slot of that row. */
  #slot = 0;

  constructor(rows: Float64Array) {
    this.#rows = rows;
  }

  /** The rest of the entry that has `slot`. The slots that are asked for must not descend. */
  from(slot: number): { readonly strand: number; readonly offset: number; readonly count: number } {
    const rows = this.#rows;
    for (; this.#slot + numberAt(rows, this.#row + 1) <= slot; this.#row += FIELDS) {
      this.#slot += numberAt(rows, this.#row + 1);
    }
    const passed = slot - this.#slot;
    return {
      strand: numberAt(rows, this.#row + 2),
      offset: numberAt(rows, this.#row) + passed,
      count: numberAt(rows, this.#row + 1) - passed,
    };
  }
}

/** Groups entries in columns of numbers: with an object for each stream, every entry took several cache misses. */
export class StrandBuilder {
  readonly #latest = new Map<number, number>();
  /** By strand. */
  readonly #streamIds: number[] = [];
  readonly #epochs: number[] = [];
  readonly #nextOffsets: number[] = [];
  readonly #lengths: number[] = [];
  /** First offset, count and strand of each entry, in the order of their slots. */
  #rows = new Float64Array(2 * FIELDS);
  #end = 0;
  /** After `finish`: all memory of the strands, and of the entries by slot. */
  columns: readonly Float64Array[] = [];

  get size(): number {
    return this.#streamIds.length;
  }

  add(streamId: number, firstOffset: number, count: number, epoch: number): void {
    let strand = this.#latest.get(streamId);
    if (strand === undefined || this.#epochs[strand] !== epoch || firstOffset < (this.#nextOffsets[strand] as number)) {
      strand = this.#streamIds.push(streamId) - 1;
      this.#latest.set(streamId, strand);
      this.#epochs.push(epoch);
      this.#lengths.push(0);
    }
    this.#nextOffsets[strand] = firstOffset + count;
    (this.#lengths[strand] as number) += FIELDS;
    if (this.#end === this.#rows.length) {
      const full = this.#rows;
      this.#rows = new Float64Array(4 * full.length);
      this.#rows.set(full);
    }
    this.#rows[this.#end++] = firstOffset;
    this.#rows[this.#end++] = count;
    this.#rows[this.#end++] = strand;
  }

  bySlot(): SlotEntries {
    return new SlotEntries(this.#rows);
  }

  finish(): Strand[] {
    const rows = this.#rows;
    const entries = new Float64Array(this.#end);
    this.columns = [rows, entries];
    let total = 0;
    const ends = this.#lengths.map((length) => (total += length) - length);
    for (let row = 0, slot = 0; row < total; row += FIELDS) {
      const strand = numberAt(rows, row + 2);
      const at = ends[strand] as number;
      ends[strand] = at + FIELDS;
      entries[at] = rows[row] as number;
      entries[at + 1] = (rows[row] as number) + (rows[row + 1] as number);
      entries[at + 2] = slot;
      slot += rows[row + 1] as number;
    }
    return this.#streamIds.map((streamId, at) => {
      const start = at === 0 ? 0 : (ends[at - 1] as number);
      return new Strand(at, streamId, this.#epochs[at] as number, entries, start, ends[at] as number);
    });
  }
}
