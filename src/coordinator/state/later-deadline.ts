/**
 * Runs that died or moved before their stream had a deletion deadline have dated no object, and only footers tell where
 * they are. If the stream is deleted before compaction has read those, a flag on the objects is all that is left.
 */
import type { StreamConfig } from '../../record/stream-config.ts';
import { deadlineFlagOf, stricter } from '../object-deadline.ts';
import type { StreamRow } from './rows.ts';
import type { State } from './state.ts';

/** The flag, if the config sets or shortens the deadline of a stream that may have had records in objects. */
export function deadlineFlagFor(stream: StreamRow, { deletionDeadline = Infinity }: StreamConfig): number | undefined {
  const hasHistory = stream.nextOffset > 0 || stream.epoch > 0;
  const isShorter = deletionDeadline < (stream.config.deletionDeadline ?? Infinity);
  return hasHistory && isShorter ? deadlineFlagOf(deletionDeadline) : undefined;
}

export function flagObjects({ byState, now }: State, flag: number): void {
  for (const objects of [byState.committed, byState.deleting]) {
    for (const object of objects) object.rewriteBy = stricter(object.rewriteBy, flag, now);
  }
}
