/** How a cursor learns where its next records lie. */
import { type FindLimits, type FoundRuns, ONE_RUN, type RunCoordinator } from '../coordinator/coordinator.ts';
import { MIB } from '../limits/limits.ts';
import type { Follower } from './followers.ts';
import type { Removals } from './removals.ts';

/** The most runs, and bytes of runs, that one lookup asks for. */
export const FIND_LIMITS: FindLimits = { maxRuns: 64, maxBytes: 64 * MIB };

/**
 * Returns how many runs a backward read asks for next, if its last lookup asked for `runs`. Its first lookup asks for
 * only one, because the read may want a single record.
 */
export function moreRuns(runs: number): number {
  return Math.min(FIND_LIMITS.maxRuns, 8 * runs);
}

export interface Locator {
  /**
   * Looks up the runs from `offset` on. With `reverse`, which followers never pass, it looks up the runs below
   * `offset`, newest first. The reader may be slow, so their records may be removed before it gets to them.
   */
  find(offset: number, reverse?: boolean): Promise<FoundRuns>;
  /**
   * Whether, since `find`, a trim has removed the record at `offset` or a later lookup has shown a truncation. It can
   * miss truncations, so the cursor also checks for them itself.
   */
  isOvertaken(offset: number): Promise<boolean>;
  /** Whether the cursor should make another pass without sleeping, after moving from offset `before` to `offset`. */
  hasMore(before: number, offset: number): boolean;
  /** Resolves when the stream may have more records. */
  sleep(): Promise<void>;
}

type LocatorSource = { readonly coordinator: RunCoordinator; readonly removals: Removals };

/** Asks the coordinator directly. Every read uses it, except a follower in a store that has a watcher. */
export class DirectLocator implements Locator {
  readonly #source: LocatorSource;
  readonly #streamId: number;
  readonly #follower: Follower;
  /**
   * `Removals.count`, which rises whenever records of any stream may have been removed, at the last `find` or
   * `hasMore`. If it has changed by the next `hasMore`, that returns true, so that the cursor makes a new lookup.
   */
  #steppedAt: number;
  /** `Removals.count` when the coordinator was last asked. */
  #lookedAt = 0;
  #epoch = 0;
  /** The log start at the last lookup. */
  #firstOffset = 0;
  #known: FoundRuns | undefined;
  #runsBefore = 1;

  /** If the caller has just made the first lookup itself, it passes the answer as `known`. */
  constructor(source: LocatorSource, streamId: number, follower: Follower, known?: FoundRuns) {
    this.#known = known;
    this.#source = source;
    this.#streamId = streamId;
    this.#follower = follower;
    this.#steppedAt = source.removals.count;
  }

  async find(offset: number, reverse = false): Promise<FoundRuns> {
    this.#steppedAt = this.#lookedAt = this.#source.removals.count;
    const found = reverse
      ? await this.#source.coordinator.findRunsBefore(this.#streamId, offset, this.#runsBefore)
      : (this.#known ?? (await this.#source.coordinator.findRuns(this.#streamId, offset, FIND_LIMITS)));
    this.#runsBefore = moreRuns(this.#runsBefore);
    this.#known = undefined;
    this.#epoch = found.epoch;
    this.#firstOffset = found.firstOffset;
    return found;
  }

  /** Asks the coordinator only if records may have been removed since it was last asked. */
  async isOvertaken(offset: number): Promise<boolean> {
    if (this.#lookedAt !== this.#source.removals.count) {
      this.#lookedAt = this.#source.removals.count;
      const { epoch, firstOffset } = await this.#source.coordinator.findRuns(this.#streamId, offset, ONE_RUN);
      if (epoch !== this.#epoch) return true;
      this.#firstOffset = firstOffset;
    }
    return this.#firstOffset > offset;
  }

  hasMore(before: number, offset: number): boolean {
    const since = this.#steppedAt;
    this.#steppedAt = this.#source.removals.count;
    return offset > before || this.#steppedAt !== since;
  }

  sleep(): Promise<void> {
    return this.#follower.sleep();
  }
}
