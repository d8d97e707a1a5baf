/** Timestamps in another unit than milliseconds, which retention would remove at once or never. */
import { MillraceError } from '../errors/millrace-error.ts';

/** The end of the year 9999. The present in microseconds is far beyond it. */
const TIMESTAMP_MAX: number = Date.UTC(10_000, 0) - 1;
/** How far ahead a timestamp in seconds is still recognized. */
const LEAD_MAX: number = 366 * 86_400_000;

/** Whether it is valid and has not expired. Such a timestamp needs no other check. */
export function isUsualTimestamp(timestamp: number, maxAge: number | undefined, now: number): boolean {
  return (
    Number.isSafeInteger(timestamp) && timestamp <= TIMESTAMP_MAX && (maxAge === undefined || timestamp >= now - maxAge)
  );
}

/**
 * Throws for an integer that is plainly no time in milliseconds. `maxAge` is that of its stream. Other expired records
 * are taken, because one refusal would block a forwarder for good.
 */
export function checkTimestampUnit(timestamp: number, maxAge: number | undefined, now: number): void {
  if (timestamp > TIMESTAMP_MAX) throw wrongUnit(timestamp, 'is beyond the year 9999');
  if (maxAge === undefined || timestamp >= now - maxAge) return;
  if (timestamp * 1_000 >= now - maxAge && timestamp * 1_000 <= now + LEAD_MAX)
    throw wrongUnit(timestamp, "looks like seconds, and the stream's maxAge would remove its record at once");
}

function wrongUnit(timestamp: number, problem: string): MillraceError {
  const message = `timestamp ${timestamp} ${problem}: pass milliseconds since the epoch`;
  return new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message, { details: { reason: 'timestamp', timestamp } });
}
