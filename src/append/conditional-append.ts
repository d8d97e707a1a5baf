/**
 * `append` and `appendMany` with an `expectedOffset`, which store nothing unless their first record gets that offset. A
 * store and its producers both use these functions.
 */
import type { AppendKey } from '../record/text-key.ts';
import type { RecordValue } from '../record/record-input.ts';
import { copyRecord, plainRecord } from '../record/record-snapshot.ts';
import type { BatchAppend, BatchJudge, NamedStreamState } from './atomic-batch.ts';
import type { Lane } from './lane.ts';

/** What a conditional append needs from its store or producer to check the expected offset. */
export interface Judges {
  /**
   * Tells the next offset that this process would assign in a stream. In a diskless store it is -1, which matches no
   * expected offset, because only the coordinator can check the condition, at the commit.
   */
  readonly tail: { assignedEnd(stream: NamedStreamState): { readonly nextOffset: number } };
  judge(appends: readonly BatchAppend[]): BatchJudge;
}

/** Like `Lane.append`, but stores the record only if it gets `expectedOffset`. */
export function appendAt(
  judges: Judges,
  lane: Lane,
  stream: NamedStreamState,
  expectedOffset: number,
  value: RecordValue,
  key: AppendKey,
  timestamp: number | undefined,
  signal?: AbortSignal,
): Promise<number> {
  // If no call is queued, the record gets the stream's next offset even if it has to wait for room. So the condition
  // can be checked now, and a plain append is enough.
  if (!lane.hasQueue && judges.tail.assignedEnd(stream).nextOffset === expectedOffset) {
    return lane.append(stream, value, key, timestamp, signal);
  }
  const records = [copyRecord(plainRecord(value, key, timestamp))];
  return appendManyAt(judges, lane, { stream, records, expectedOffset }, true, signal);
}

/** Appends the records as an atomic batch of one append. If `bounded` is set, a full queue refuses the batch. */
export function appendManyAt(
  judges: Judges,
  lane: Lane,
  append: BatchAppend,
  bounded: boolean,
  signal?: AbortSignal,
): Promise<number> {
  const appends = [append];
  return lane.appendBatch(appends, judges.judge(appends), bounded, signal).then(([first]) => first as number);
}
