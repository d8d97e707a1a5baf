/** `append` and `appendMany` with an `expectedOffset`, for the streams of a store and of a producer. */
import type { AppendKey } from '../record/text-key.ts';
import type { RecordValue } from '../record/record-input.ts';
import { copyRecord, plainRecord } from '../record/record-snapshot.ts';
import type { BatchAppend, BatchJudge, NamedStreamState } from './atomic-batch.ts';
import type { Lane } from './lane.ts';

/** Who decides conditions. */
export interface Judges {
  /** Where this process lets a stream go on; below every offset if the coordinator assigns them at the commit. */
  readonly tail: { assignedEnd(stream: NamedStreamState): { readonly nextOffset: number } };
  judge(appends: readonly BatchAppend[]): BatchJudge;
}

/** As `Lane.append`, at `expectedOffset` or not at all. */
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
  // With nothing ahead of it, a record gets the stream's next offset even if it has to wait for room.
  if (!lane.hasQueue && judges.tail.assignedEnd(stream).nextOffset === expectedOffset) {
    return lane.append(stream, value, key, timestamp, signal);
  }
  const records = [copyRecord(plainRecord(value, key, timestamp))];
  return appendManyAt(judges, lane, { stream, records, expectedOffset }, true, signal);
}

/** A batch of one append. `bounded`: whether a full queue refuses it. */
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
