/**
 * Groups the entries of a window into strands. A strand maps offsets of one stream to the window's slots, and remembers
 * what the coordinator has said about that stream.
 */
import { numberAt } from '../../record/run-columns.ts';

const FIELDS = 3;
const NONE: readonly number[] = [];

export class Strand {
  /** The strand's index in `WindowPlan.strands`. */
  readonly index: number;
  readonly streamId: number;
  readonly epoch: number;
  /** The offsets [`from`, `to`) are those whose runs have yet to be looked up while the window loads. */
  from: number;
  to: number;
  /** The stream's log start in the coordinator's latest answer, or `Infinity` if the stream is deleted. */
  logStart: number = 0;
  /** The stream's epoch in the coordinator's first answer, or -1 before that answer. */
  storedEpoch: number = -1;
  /** One past the stream's last committed offset, in the coordinator's latest answer. */
  storedEnd: number = 0;
  /** Whether one of the runs found has offsets without a record, as after key compaction. */
  hasGaps: boolean = false;
  /**
   * The offsets of the stream's expiry markers. They are loaded only for a consumer, which must be told of the expired
   * tombstones that it has missed.
   */
  expired: readonly number[] = NONE;
  /** Whether the stream's epoch has changed since the coordinator's first answer, which means that it was truncated. */
  isTruncated: boolean = false;
  /**
   * Two counters of the store, as they stood when `logStart` was last known to be current. `trimsSeen` counts the trims
   * and deletions of streams that this process has noted, and `looksSeen` its polls for what other processes have
   * changed. After a later trim of this stream, or any later poll, `logStart` may be outdated.
   */
  trimsSeen: number = 0;
  looksSeen: number = 0;
  /** The first offset, next offset and first slot of each entry. This strand owns the indexes [`#start`, `#end`). */
  readonly #entries: Float64Array;
  readonly #start: number;
  readonly #end: number;
  /**
   * The index in `#entries` at which the last search ended. The next one starts there, because it is usually nearby.
   */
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

  /** Returns the slot of the first offset in [`from`, `to`) that the strand covers, or else `Infinity`. */
  firstSlot(from: number, to: number): number {
    const offset = this.nextOffset(from);
    if (offset >= to) return Infinity;
    return (this.#entries[this.#at + 2] as number) + offset - (this.#entries[this.#at] as number);
  }

  /** Returns the first offset from `from` on that the strand covers, or else `Infinity`. */
  nextOffset(from: number): number {
    const entries = this.#entries;
    let at = this.#at;
    while (at > this.#start && (entries[at - FIELDS + 1] as number) > from) at -= FIELDS;
    while (at < this.#end && (entries[at + 1] as number) <= from) at += FIELDS;
    this.#at = at;
    return at === this.#end ? Infinity : Math.max(from, entries[at] as number);
  }

  /** Returns one past the strand's last offset whose slot lies below `slot`, or 0 if it has no such offset. */
  endBefore(slot: number): number {
    const entries = this.#entries;
    for (let at = this.#end - FIELDS; at >= this.#start; at -= FIELDS) {
      const slots = slot - numberAt(entries, at + 2);
      if (slots > 0) return Math.min(numberAt(entries, at) + slots, numberAt(entries, at + 1));
    }
    return 0;
  }
}

/** The entries of a window in the order of their slots. */
export class SlotEntries {
  readonly #rows: Float64Array;
  #row = 0;
  /** The first slot of the entry at `#row`. */
  #slot = 0;

  constructor(rows: Float64Array) {
    this.#rows = rows;
  }

  /** Returns the part of an entry from `slot` to the entry's end. Successive calls must not ask for lower slots. */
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

/**
 * Groups entries into strands. It uses arrays of numbers, because an object for each stream would cost several cache
 * misses for each entry.
 */
export class StrandBuilder {
  readonly #latest = new Map<number, number>();
  /** These four arrays are indexed by strand. */
  readonly #streamIds: number[] = [];
  readonly #epochs: number[] = [];
  readonly #nextOffsets: number[] = [];
  readonly #lengths: number[] = [];
  /** First offset, count and strand of each entry, in the order of their slots. */
  #rows = new Float64Array(2 * FIELDS);
  #end = 0;
  /** `finish` puts here the arrays behind the strands and `bySlot`, so that the plan can free them. */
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
