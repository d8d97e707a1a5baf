/** Timestamps are milliseconds, and many programs have seconds in hand. */

/** As seconds, the years 1973 to 5138. Smaller numbers are more likely counters than times. */
const [SECONDS_FROM, SECONDS_BELOW] = [1e8, 1e11];

/** `undefined` for a timestamp that does not look like seconds. */
export function secondsWarning(timestamp: number | undefined): string | undefined {
  if (timestamp === undefined || timestamp < SECONDS_FROM || timestamp >= SECONDS_BELOW) return undefined;
  return (
    `timestamp ${timestamp} looks like seconds, but is stored as milliseconds ` +
    `(${new Date(timestamp).toISOString()}), so retention by age may delete the record: multiply it by 1000`
  );
}
