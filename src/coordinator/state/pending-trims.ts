/** Trims that reach records or truncations which are only in the WAL: each commit applies as much of them as it can. */
import { assert } from '../../base/assert.ts';
import type { TrimPending } from './event.ts';
import type { PendingTrim, StreamRow } from './rows.ts';
import type { State } from './state.ts';
import { trimRuns } from './stream-runs.ts';

/** Where readers start. Above the high watermark while a trim waits for its records. */
export function logStartOf({ firstOffset, pendingTrims }: StreamRow): number {
  return Math.max(firstOffset, pendingTrims.at(-1)?.firstOffset ?? 0);
}

/** Whether a stream that ends there has all the records and truncations that preceded the trim. */
export function reaches(
  end: Pick<StreamRow, 'nextOffset' | 'epoch'>,
  trim: Pick<PendingTrim, 'firstOffset' | 'epoch'>,
): boolean {
  return end.epoch >= trim.epoch && end.nextOffset >= trim.firstOffset;
}

export function addPendingTrim(state: State, { streamId, firstOffset, epoch }: TrimPending): void {
  const stream = state.stream(streamId);
  assert(firstOffset >= logStartOf(stream), 'a trim never lowers the log start');
  state.addPendingTrim(stream, { firstOffset, epoch, trimmedAt: state.now });
  applyPendingTrims(state, stream);
}

/** Trims up to the high watermark at most, and forgets the trims that are complete. */
export function applyPendingTrims(state: State, stream: StreamRow): void {
  if (stream.pendingTrims.length === 0) return;
  trimRuns(state, stream, Math.min(logStartOf(stream), stream.nextOffset));
  const open = stream.pendingTrims.findIndex((trim) => !reaches(stream, trim));
  state.endPendingTrims(stream, open < 0 ? Infinity : open);
}
