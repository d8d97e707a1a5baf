/** Timestamps in a smaller unit than milliseconds, which retention would never remove. */
import { MillraceError } from '../errors/millrace-error.ts';

/** The end of the year 9999. The present in microseconds is far beyond it. */
const TIMESTAMP_MAX: number = Date.UTC(10_000, 0) - 1;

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
