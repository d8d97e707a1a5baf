/**
 * Entries of a feed's index, outside the heap. An entry gives the next `count` positions to as many consecutive offsets
 * of one stream. A record there belongs to it unless its epoch is higher: then it was appended after a truncation.
 */
import { numberAt } from './run-columns.ts';

/** As a stream id: the records of the entry's positions are gone, and readers are told that they missed them. */
export const GAP = 0;
/** Likewise for records that a key compaction or a truncation has removed, which no reader misses. */
export const QUIET_GAP = -1;
/** More than a WAL block has records, and few enough that a page's positions count in 31 bits. */
export const ENTRY_COUNT_MAX: number = 2 ** 25;

const FIELDS = 4;

export function isGap(streamId: number): boolean {
  return streamId <= GAP;
}

export class FeedEntries {
  length: number = 0;
  #rows: Float64Array = new Float64Array(2 * FIELDS);

  streamId(index: number): number {
    return numberAt(this.#rows, FIELDS * index);
  }

  firstOffset(index: number): number {
    return numberAt(this.#rows, FIELDS * index + 1);
  }

  count(index: number): number {
    return numberAt(this.#rows, FIELDS * index + 2);
  }

  epoch(index: number): number {
    return numberAt(this.#rows, FIELDS * index + 3);
  }

  /** Whether records from that offset on would extend the last entry. */
  endsAt(streamId: number, offset: number, epoch: number): boolean {
    const last = this.length - 1;
    if (last < 0 || this.streamId(last) !== streamId) return false;
    return isGap(streamId) || (this.firstOffset(last) + this.count(last) === offset && this.epoch(last) === epoch);
  }

  /** Extends the last entry where possible, and splits what is too long for one. */
  add(streamId: number, firstOffset: number, count: number, epoch: number): void {
    const extended = this.endsAt(streamId, firstOffset, epoch) ? this.count(this.length - 1) + count : Infinity;
    if (extended <= ENTRY_COUNT_MAX) {
      this.#rows[FIELDS * this.length - 2] = extended;
      return;
    }
    for (let done = 0; done < count; done += ENTRY_COUNT_MAX) {
      const at = FIELDS * this.length;
      if (at === this.#rows.length) this.#grow();
      const rows = this.#rows;
      rows[at] = streamId;
      rows[at + 1] = firstOffset + done;
      rows[at + 2] = Math.min(count - done, ENTRY_COUNT_MAX);
      rows[at + 3] = epoch;
      this.length += 1;
    }
  }

  #grow(): void {
    const grown = new Float64Array(2 * this.#rows.length);
    grown.set(this.#rows);
    this.#rows = grown;
  }
}
