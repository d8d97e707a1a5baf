/** Finds the record at one offset, in memory or in a segment. */
import { ONE_RUN } from '../coordinator/coordinator.ts';
import type { StreamRecord } from '../record/record-batch.ts';
import { findRecord } from '../record/record-find.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import type { StreamContext } from './context.ts';

/** `again` repeats the whole lookup. */
export async function lookUpRecord(
  context: StreamContext,
  { streamId, name }: Pick<StreamDescription, 'streamId' | 'name'>,
  offset: number,
  again: () => Promise<StreamRecord | undefined>,
): Promise<StreamRecord | undefined> {
  const { tail, coordinator, segments } = context;
  const { unflushed } = tail;
  const inMemory = unflushed.firstOffset(streamId);
  if (inMemory !== undefined && offset >= inMemory) {
    const frames = unflushed.read(streamId, offset, 1);
    if (frames === undefined) return undefined;
    return findRecord(frames, { name: `the memtable of ${name}`, baseOffset: 0 }, offset);
  }
  const found = await coordinator.findRuns(streamId, offset, ONE_RUN);
  if (offset < found.firstOffset) return undefined;
  const [run] = found.runs;
  // A flush between the two lookups moves a record from where it was looked for first to where it was looked for last.
  if (run === undefined) return offset < tail.durableNextOffset(streamId, found) ? again() : undefined;
  if (offset >= Math.min(run.endOffset, unflushed.voidFrom(streamId, found.epoch))) return undefined;
  return await segments.find(run, offset);
}
