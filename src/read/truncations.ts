/**
 * The truncations of each stream since the store was opened, and those that the WAL held then. Readers ask whether one
 * removed what they have delivered, and which of what they were told of segments is void. None is forgotten when it is
 * flushed: an answer that was given before the flush says nothing of it, however late it is looked at.
 */
import { partition } from '../segment/footer.ts';
import type { StoredEnd } from './stream-info.ts';

/** A truncation that no later one reaches below: `index` counts all of the stream. */
interface LoggedTruncation {
  readonly index: number;
  /** Of the records from then on. */
  readonly epoch: number;
  readonly nextOffset: number;
}

interface StreamTruncations {
  count: number;
  /** Ascending in all fields: a deeper truncation hides the shallower ones before it. */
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

  /** How many there were, and the lowest offset that those after the first `since` went on at. */
  since(streamId: number, since: number): { count: number; lowest: number } {
    const truncations = this.#streams.get(streamId);
    if (truncations === undefined) return { count: 0, lowest: Infinity };
    return { count: truncations.count, lowest: lowestFrom(truncations.lowest, 'index', since) };
  }

  /** Offsets from there on are void in an answer that knows the truncations up to `storedEpoch`. */
  voidFrom(streamId: number, storedEpoch: number): number {
    return lowestFrom(this.#streams.get(streamId)?.lowest ?? [], 'epoch', storedEpoch + 1);
  }

  /** Forgets a deleted stream. */
  drop(streamId: number): void {
    this.#streams.delete(streamId);
  }
}

/** Where the first truncation whose `field` is at least `since` lets the stream go on; `Infinity` when none is. */
function lowestFrom(truncations: readonly LoggedTruncation[], field: 'index' | 'epoch', since: number): number {
  const low = partition(0, truncations.length, (index) => (truncations[index] as LoggedTruncation)[field] < since);
  return truncations[low]?.nextOffset ?? Infinity;
}
