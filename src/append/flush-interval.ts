/** How long records wait in a slot that does not fill. A flush costs a run for each stream, however little it holds. */

/** As `wal.flushInterval`. */
export type FlushInterval = number | 'auto';

export const AUTO_INTERVAL_MIN = 10_000;
export const AUTO_INTERVAL_MAX = 300_000;
const AUTO_INTERVAL_PER_STREAM = 10;
const NEW_STREAMS_MAX = 2_048;

/** Milliseconds from the first durable record to the flush, in a slot with records of so many streams. */
export function flushIntervalFor(setting: FlushInterval, streams: number): number {
  if (setting !== 'auto') return setting;
  return Math.min(AUTO_INTERVAL_MAX, Math.max(AUTO_INTERVAL_MIN, streams * AUTO_INTERVAL_PER_STREAM));
}

/**
 * Whether a slot's wait should end because half of its `streams` are new. Those take a run each however long they wait,
 * and further creations stall while the runs are committed.
 */
export function hasManyNewStreams(setting: FlushInterval, created: number, streams: () => number): boolean {
  return setting === 'auto' && created >= NEW_STREAMS_MAX && streams() >= NEW_STREAMS_MAX && 2 * created >= streams();
}
