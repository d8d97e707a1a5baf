/** Timestamps that are too early to tell a record's age. Such a record ages from when it was stored. */

/** The present in seconds lies before it, and so does the time of a clock that was never set. */
export const EARLY_BEFORE: number = Date.UTC(1973, 0);

/** No timestamp is early while the store's own clock is. */
export function isEarly(timestamp: number, now: number): boolean {
  return timestamp < EARLY_BEFORE && now >= EARLY_BEFORE;
}
