/**
 * Decides when a tracker in a store with a WAL writes its buffered offsets. It does no I/O, and callers pass in the
 * time.
 *
 * Tracking should take only a small share of a stream's recent bytes, the *budget*. While tracking exceeds the budget,
 * the tracker waits longer, up to `maxInterval`, so that each delta replaces more calls. This keeps consumers that
 * store offsets often from crowding out the stream's records. Snapshots and publishing ids also count against the
 * budget.
 */

export interface TrackingSettings {
  /** The bytes of tracking for each byte of records above which deltas are put off. Default 0.05. */
  readonly budget: number;
  /**
   * The most milliseconds before the write of a buffered offset starts, whatever the budget. A crash may lose the
   * offsets that are not written yet. Default 5,000.
   */
  readonly maxInterval: number;
}

export const TRACKING_SETTINGS_DEFAULT: TrackingSettings = { budget: 0.05, maxInterval: 5_000 };

/** Milliseconds between deltas while the budget allows them, unless `maxInterval` is shorter. */
export const TRACKING_MIN_INTERVAL = 100;
/** Written bytes count half after this many milliseconds, so that the budget follows recent traffic. */
const HALF_LIFE = 60_000;

/** Counts the bytes of records and of tracking that a stream wrote recently. Both counts decay over time. */
export class RecentBytes {
  #user = 0;
  #tracking = 0;
  #at: number;

  constructor(now: number) {
    this.#at = now;
  }

  addUser(now: number, bytes: number): void {
    this.#fade(now);
    this.#user += bytes;
  }

  addTracking(now: number, bytes: number): void {
    this.#fade(now);
    this.#tracking += bytes;
  }

  /** Whether `bytes` more of tracking stay within `budget` times the recent bytes of records. */
  allows(now: number, bytes: number, budget: number): boolean {
    this.#fade(now);
    return this.#tracking + bytes <= budget * this.#user;
  }

  /** Tracking as a share of all bytes; 0 when there are none. */
  share(now: number): number {
    this.#fade(now);
    return this.#tracking === 0 ? 0 : this.#tracking / (this.#tracking + this.#user);
  }

  #fade(now: number): void {
    const elapsed = now - this.#at;
    if (elapsed <= 0) return;
    const factor = 2 ** (-elapsed / HALF_LIFE);
    this.#user *= factor;
    this.#tracking *= factor;
    this.#at = now;
  }
}

/**
 * Returns the milliseconds to wait before asking again, or 0 if a delta of `bytes` may be written now. `sinceLast` is
 * the time since the previous delta. After the minimum interval, a delta may be written if it fits the budget or if
 * `maxInterval` has passed.
 */
export function waitBeforeDelta(
  recent: RecentBytes,
  settings: TrackingSettings,
  now: number,
  sinceLast: number,
  bytes: number,
): number {
  const least = Math.min(TRACKING_MIN_INTERVAL, settings.maxInterval);
  if (sinceLast < least) return least - sinceLast;
  if (sinceLast >= settings.maxInterval || recent.allows(now, bytes, settings.budget)) return 0;
  // New records may enlarge the budget at any moment, so check again soon, and no later than at `maxInterval`.
  return Math.min(least, settings.maxInterval - sinceLast);
}
