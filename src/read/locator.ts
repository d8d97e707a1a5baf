/** How a cursor learns where its next records lie. */
import { type FindLimits, type FoundRuns, ONE_RUN, type RunCoordinator } from '../coordinator/coordinator.ts';
import { MIB } from '../limits/limits.ts';
import type { Follower } from './followers.ts';
import type { Removals } from './removals.ts';

/** Coordinates asked for at once. */
export const FIND_LIMITS: FindLimits = { maxRuns: 64, maxBytes: 64 * MIB };

/** A backward read may want one record, so its first lookup asks for one run. Returns what the next one asks for. */
export function moreRuns(runs: number): number {
  return Math.min(FIND_LIMITS.maxRuns, 8 * runs);
}

export interface Locator {
  /**
   * The runs from `offset` on, or with `reverse`, which no follower has, those with records below it, newest first.
   * They are read for as long as the reader takes: their records may be removed by then.
   */
  find(offset: number, reverse?: boolean): Promise<FoundRuns>;
  /** Whether the record at `offset` was removed, or truncated, since `find`. */
  isOvertaken(offset: number): Promise<boolean>;
  /** Whether to look again at once, after a step that went from `before` to `offset`. */
  hasMore(before: number, offset: number): boolean;
  /** Resolves when there may be more. */
  sleep(): Promise<void>;
}

type LocatorSource = { readonly coordinator: RunCoordinator; readonly removals: Removals };

/** Asks the coordinator itself. */
export class DirectLocator implements Locator {
  readonly #source: LocatorSource;
  readonly #streamId: number;
  readonly #follower: Follower;
  /** Counts of removals: when the last step ended, and at the last lookup. */
  #steppedAt: number;
  #lookedAt = 0;
  #epoch = 0;
  /** The log start at the last lookup. */
  #firstOffset = 0;
  #known: FoundRuns | undefined;
  #runsBefore = 1;

  /** `known` answers the first `find`. */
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

  /** Looks it up only when something was removed since the last lookup. */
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
