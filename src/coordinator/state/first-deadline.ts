/**
 * Runs that died or moved before their stream had a deletion deadline have dated no object, and only footers tell where
 * they are. If the stream is deleted before compaction has read those, a mark on the objects is all that is left.
 */
import type { StreamConfig } from '../../record/stream-config.ts';
import { PREDATES_DEADLINE } from '../object-deadline.ts';
import type { StreamRow } from './rows.ts';
import type { State } from './state.ts';

/** Whether `config` gives a deadline to a stream that has none, and that may have had records in objects. */
export function isFirstDeadline(stream: StreamRow, config: StreamConfig): boolean {
  const hasHistory = stream.nextOffset > 0 || stream.epoch > 0;
  return hasHistory && stream.config.deletionDeadline === undefined && config.deletionDeadline !== undefined;
}

export function markOlderObjects(state: State): void {
  for (const object of state.byState.committed) object.rewriteBy ??= PREDATES_DEADLINE;
}
