/** Exponential backoff: `first` for step 0, doubled with each step, `max` at most. Callers add their own jitter. */
export function backoff(step: number, first: number, max: number): number {
  // The exponent is capped so that a `first` of 0 is never multiplied by Infinity.
  return Math.min(max, first * 2 ** Math.min(step, 64));
}
