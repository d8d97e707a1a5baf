/** What the parts of a sweep share: the order, the records that are still wanted, and the count of its work. */
import { checkReadable } from '../read/cursor.ts';
import type { Halt } from '../read/halt.ts';
import type { ReadFilter } from '../read/read-filter.ts';
import type { StreamContext } from '../stream/context.ts';
import type { Progress } from './position.ts';
import type { Query } from './search-options.ts';

/** A place in the search's order. `rank` stands for the stream: it is the stream's index in the order of the names. */
export interface Place {
  readonly timestamp: number;
  readonly rank: number;
  readonly offset: number;
}

export class Scope {
  readonly context: StreamContext;
  readonly filter: ReadFilter;
  readonly reverse: boolean;
  readonly progress: Progress;
  /** Returns a negative number if `left` comes first in the search's order. */
  readonly compare: (left: Place, right: Place) => number;
  readonly signal: AbortSignal | undefined;
  readonly #halt: Halt;

  constructor(context: StreamContext, query: Query, progress: Progress, halt: Halt) {
    this.context = context;
    this.filter = query.filter;
    this.reverse = query.reverse;
    this.progress = progress;
    this.compare = query.reverse ? descending : ascending;
    this.signal = query.signal;
    this.#halt = halt;
  }

  /** Whether a place is neither before the filter's times nor already passed. */
  isAhead(timestamp: number, stream: string, offset: number): boolean {
    const isReached = this.reverse ? timestamp < this.filter.until : timestamp >= this.filter.since;
    return isReached && this.progress.isBefore(timestamp, stream, offset);
  }

  /** Whether a time lies beyond the filter's times. */
  isTooFar(timestamp: number): boolean {
    return this.reverse ? timestamp < this.filter.since : timestamp >= this.filter.until;
  }

  /** As `pause`, and adds the work to the search's `scannedBytes`. */
  scanned(bytes: number): Promise<void> {
    this.progress.scannedBytes += bytes;
    return this.pause(bytes);
  }

  /**
   * Counts work that takes as long as reading so many bytes, and lets the event loop turn when that is due. Rejects if
   * the search was aborted or the store can no longer be read.
   */
  async pause(bytes: number): Promise<void> {
    await this.context.loopShare.pause(bytes);
    checkReadable(this.context, this.signal, this.#halt);
  }
}

function ascending(left: Place, right: Place): number {
  return left.timestamp - right.timestamp || left.rank - right.rank || left.offset - right.offset;
}

function descending(left: Place, right: Place): number {
  return ascending(right, left);
}
