/** Timestamps that cannot be the present in milliseconds, which retention would remove at once or never. */
import { MillraceError } from '../errors/millrace-error.ts';

/** The end of the year 9999. The present in microseconds is far beyond it. */
const TIMESTAMP_MAX: number = Date.UTC(10_000, 0) - 1;
/** The present in seconds lies before it, and so does the time of a clock that was never set. */
export const EARLY_BEFORE: number = Date.UTC(1973, 0);

/** Whether a record with this timestamp ages from when it was stored. None does while the store's clock is early. */
export function isEarly(timestamp: number, now: number): boolean {
  return timestamp < EARLY_BEFORE && now >= EARLY_BEFORE;
}

/** Whether it is valid and has not expired. Such a timestamp needs no other check. */
export function isUsualTimestamp(timestamp: number, maxAge: number | undefined, now: number): boolean {
  return (
    Number.isSafeInteger(timestamp) && timestamp <= TIMESTAMP_MAX && (maxAge === undefined || timestamp >= now - maxAge)
  );
}

/** Throws for an integer that is plainly no time in milliseconds. */
export function checkTimestampUnit(timestamp: number): void {
  if (timestamp <= TIMESTAMP_MAX) return;
  const message = `timestamp ${timestamp} is beyond the year 9999: pass milliseconds since the epoch`;
  throw new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message, { details: { reason: 'timestamp', timestamp } });
}
