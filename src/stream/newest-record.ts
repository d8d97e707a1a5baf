/** Finds the newest record of a stream, behind which key compaction may have taken others away. */
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { type BatchSource, type CursorStart, type CursorTarget, readBatchesFrom } from '../read/cursor.ts';
import type { Halt } from '../read/halt.ts';
import type { BatchReadOptions } from '../read/read-options.ts';
import { isDense } from '../read/run-counts.ts';

/** Whether the offset before `next` is unflushed, and so has a record. */
export function endsInMemory({ tail }: BatchSource, target: CursorTarget, oldest: CursorStart, next: number): boolean {
  return next > Math.max(oldest.offset, tail.unflushed.firstOffset(target.streamId) ?? Infinity);
}

/** Its offset; `undefined` when there is none from `oldest` on. `next` is where the stream goes on. */
export async function newestRecord(
  source: BatchSource,
  target: CursorTarget,
  oldest: CursorStart,
  next: number,
  { signal }: BatchReadOptions,
  halt: Halt,
): Promise<number | undefined> {
  const newest = next - 1;
  if (newest < oldest.offset) return undefined;
  if (endsInMemory(source, target, oldest, next)) return newest;
  const [run] = (await source.coordinator.findRuns(target.streamId, newest, ONE_RUN)).runs;
  // Records that are in no run yet are without gaps, as those of most runs.
  if (run === undefined || isDense(run)) return newest;
  const options = { reverse: true, reuse: true, ...(signal === undefined ? {} : { signal }) };
  for await (const batch of readBatchesFrom(source, target, { ...oldest, offset: next }, options, halt)) {
    return batch.firstOffset;
  }
  return undefined;
}
