/** Where the records of one follower lie, in a store that other processes write to: mostly, the watcher says so. */
import { required } from '../base/assert.ts';
import type { SharedLookups } from '../coordinator/shared-lookups.ts';
import { type FindLimits, type FoundRuns, ONE_RUN, type RunsQuestion } from '../coordinator/coordinator.ts';
import type { Follower } from './followers.ts';
import { FIND_LIMITS, type Locator } from './locator.ts';
import type { Removals } from './removals.ts';

/** A stream as the coordinator showed it once. */
export interface Sighting {
  readonly found: FoundRuns;
  readonly fromOffset: number;
  /** Equal for sightings of the same stream with the same start, end and epoch. */
  readonly key: string;
  /** `Removals.own` before it was asked for. */
  readonly removals: number;
}

export function sightingOf({ streamId, fromOffset }: RunsQuestion, found: FoundRuns, removals: number): Sighting {
  return { found, fromOffset, removals, key: `${streamId}:${found.firstOffset}:${found.nextOffset}:${found.epoch}` };
}

export class Watch implements Locator {
  readonly streamId: number;
  /** What the watcher compares the stream with; absent before the first lookup. */
  seen: Sighting | undefined;
  readonly #follower: Follower;
  readonly #lookups: SharedLookups;
  readonly #removals: Removals;
  readonly #hasUnflushed: ((streamId: number) => boolean) | undefined;
  /** The sighting whose runs are being read. */
  #reading: Sighting | undefined;
  /** What the watcher woke the follower with. */
  #news: Sighting | undefined;
  #isWaiting = false;
  #isDoubted = false;
  #wasOvertaken = false;

  constructor(
    streamId: number,
    follower: Follower,
    lookups: SharedLookups,
    removals: Removals,
    hasUnflushed?: (streamId: number) => boolean,
  ) {
    this.#hasUnflushed = hasUnflushed;
    this.streamId = streamId;
    this.#follower = follower;
    this.#lookups = lookups;
    this.#removals = removals;
  }

  async find(offset: number): Promise<FoundRuns> {
    const news = this.#news;
    this.#news = undefined;
    this.#wasOvertaken = false;
    const isUsable = news?.fromOffset === offset && this.#holds(news);
    this.#reading = this.seen = isUsable ? news : await this.#ask(offset, FIND_LIMITS);
    return this.#reading.found;
  }

  async isOvertaken(offset: number): Promise<boolean> {
    const reading = required(this.#reading, 'runs are found before they are read');
    if (this.seen === undefined || !this.#holds(this.seen)) this.seen = await this.#ask(offset, ONE_RUN);
    const { epoch, firstOffset } = this.seen.found;
    this.#wasOvertaken = epoch !== reading.found.epoch || firstOffset > offset;
    return this.#wasOvertaken;
  }

  /** At the end of what was found, the watcher's next look says whether there is more. */
  hasMore(before: number, offset: number): boolean {
    if (offset > before && this.#hasUnflushed?.(this.streamId) === true) return true;
    return this.#wasOvertaken || (offset > before && offset < (this.#reading?.found.nextOffset ?? Infinity));
  }

  async sleep(): Promise<void> {
    // The runs of what was seen while the follower was busy were not kept.
    this.seen = this.#reading;
    this.#isWaiting = true;
    await this.#follower.sleep();
    this.#isWaiting = false;
  }

  /** The stream has changed since `seen`. */
  tell(news: Sighting): void {
    this.seen = news;
    if (!this.#isWaiting) return;
    this.#news = news;
    this.#follower.wake();
  }

  /** The stream is gone, or the watcher was refused: the follower meets the error in a lookup of its own. */
  doubt(): void {
    this.#isDoubted = true;
    this.#follower.wake();
  }

  #holds({ removals }: Sighting): boolean {
    return !this.#isDoubted && removals === this.#removals.own;
  }

  async #ask(fromOffset: number, limits: FindLimits): Promise<Sighting> {
    const { streamId } = this;
    const { own } = this.#removals;
    this.#isDoubted = false;
    return sightingOf({ streamId, fromOffset }, await this.#lookups.findRuns(streamId, fromOffset, limits), own);
  }
}
