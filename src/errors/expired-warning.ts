/** Retention by age goes by a record's timestamp, not by its arrival, which surprises those who import history. */
import { systemClock } from '../base/clock.ts';
import { EARLY_BEFORE } from '../base/early-time.ts';

/** For a record that has expired when it arrives. `maxAge` is that of its stream. */
export function expiredWarning(
  timestamp: number | undefined,
  maxAge: number = Infinity,
  now?: number,
): string | undefined {
  if (timestamp === undefined || maxAge === Infinity || timestamp < EARLY_BEFORE) return undefined;
  if (timestamp >= (now ?? systemClock.now()) - maxAge) return undefined;
  return (
    `timestamp ${new Date(timestamp).toISOString()} is older than the stream's retention by age allows, so records like this one ` +
    'may be deleted at once: to keep them, raise or remove the maximum age before appending them'
  );
}
