/**
 * When a stream is so far above `retention.maxBytes` that its oldest run must be read and trimmed, because waiting for
 * the whole run to go would take too long. `postgres/due-streams.ts` has the same rule in SQL.
 */
import type { FoundRun, OversizedStream } from './coordinator.ts';

/** Multiples of `maxBytes`. The slack limits how often a run is read: once per quarter of the limit appended. */
export const TRIM_ABOVE = 1.25;
/** Metadata tells the trimmed bytes of a run only by their share of its offsets. That is believed up to this much. */
export const ESTIMATE_MAX = 0.75;

/** `oldest` is the stream's first readable run with records. One record is spared, because none can be divided. */
export function isOversized({ maxBytes, userBytes, firstOffset }: OversizedStream, oldest: FoundRun): boolean {
  const trimmedShare = Math.max(0, firstOffset - oldest.firstOffset) / (oldest.nextOffset - oldest.firstOffset);
  const trimmedBytes = Math.min(oldest.userBytes * trimmedShare, ESTIMATE_MAX * maxBytes);
  return userBytes - trimmedBytes - oldest.userBytes / oldest.records > TRIM_ABOVE * maxBytes;
}
