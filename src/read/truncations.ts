/**
 * Remembers each stream's truncations since the store was opened, including those that the WAL held at that time.
 * Readers ask whether a truncation has removed records that they have delivered, and which offsets of a lookup are
 * void. A truncation is remembered even after its flush, because a slow reader may still hold a lookup from before it.
 */
import { partition } from '../segment/footer.ts';
import type { StoredEnd } from './stream-info.ts';

/** A truncation to `nextOffset`. `index` is its number among all truncations of its stream, counted from 0. */
interface LoggedTruncation {
  readonly index: number;
  /** The epoch of the records that are appended after it. */
  readonly epoch: number;
  readonly nextOffset: number;
}

interface StreamTruncations {
  count: number;
  /**
   * The truncations that still matter. A new truncation removes from this list all earlier ones whose offset is the
   * same or higher, so the list ascends in every field.
   */
  readonly lowest: LoggedTruncation[];
}

export class Truncations {
  readonly #streams = new Map<number, StreamTruncations>();

  add(streamId: number, { nextOffset, epoch }: StoredEnd): void {
    const truncations = this.#streams.getOrInsertComputed(streamId, () => ({ count: 0, lowest: [] }));
    while (truncations.lowest.length > 0 && (truncations.lowest.at(-1) as LoggedTruncation).nextOffset >= nextOffset)
      truncations.lowest.pop();
    truncations.lowest.push({ index: truncations.count, epoch, nextOffset });
    truncations.count += 1;
  }

  /**
   * Returns the number of the stream's truncations, and the lowest offset that any but the first `since` of them
   * truncated it to (`Infinity` if there is no such truncation).
   */
  since(streamId: number, since: number): { count: number; lowest: number } {
    const truncations = this.#streams.get(streamId);
    if (truncations === undefined) return { count: 0, lowest: Infinity };
    return { count: truncations.count, lowest: lowestFrom(truncations.lowest, 'index', since) };
  }

  /** The first void offset in a lookup that gave the epoch `storedEpoch`, or `Infinity` if none is void. */
  voidFrom(streamId: number, storedEpoch: number): number {
    return lowestFrom(this.#streams.get(streamId)?.lowest ?? [], 'epoch', storedEpoch + 1);
  }

  /** Forgets a deleted stream. */
  drop(streamId: number): void {
    this.#streams.delete(streamId);
  }
}

/** The `nextOffset` of the first truncation whose `field` is at least `since`, or `Infinity` if there is none. */
function lowestFrom(truncations: readonly LoggedTruncation[], field: 'index' | 'epoch', since: number): number {
  const low = partition(0, truncations.length, (index) => (truncations[index] as LoggedTruncation)[field] < since);
  return truncations[low]?.nextOffset ?? Infinity;
}
