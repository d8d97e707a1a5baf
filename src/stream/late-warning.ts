/** The process warning for a time range that leaves out late records. */
import { warn } from '../errors/warnings.ts';
import { type BatchSource, type CursorStart, type CursorTarget, readBatchesFrom } from '../read/batch-cursor.ts';
import type { Halt } from '../read/halt.ts';
import { lateRecordWarning } from '../read/late-records.ts';
import type { ReadOptions } from '../read/read-options.ts';
import type { RecordBatch, StreamRecord } from '../record/record-batch.ts';

const warnedStores = new WeakSet<BatchSource>();

/** Passes the batches of a forward range on, and then looks behind its end, until the store has warned once. */
export async function* warningOfLateRecords(
  source: BatchSource,
  { streamId, name }: CursorTarget,
  start: CursorStart,
  options: ReadOptions,
  halt: Halt,
  batches: AsyncIterable<RecordBatch>,
): AsyncGenerator<RecordBatch> {
  const { epoch, firstOffset, endTimestamp: timestamp = Infinity } = start;
  let { offset } = start;
  for await (const batch of batches) {
    offset = batch.nextOffset;
    yield batch;
  }
  if (warnedStores.has(source)) return;
  // Going on from the last batch saves a second search by time.
  const behind: CursorStart = { offset, epoch, firstOffset, timestamp, exact: false };
  const read = async function* ({ limit }: { readonly limit: number }): AsyncGenerator<StreamRecord> {
    const reading = { ...options, limit, follow: false, onTrimmed: 'error' } as const;
    for await (const batch of readBatchesFrom(source, { streamId, name }, behind, reading, halt)) yield* batch;
  };
  const warning = await lateRecordWarning({ read }, name, options, offset);
  if (warning === undefined || warnedStores.has(source)) return;
  warnedStores.add(source);
  warn('MILLRACE_LATE_RECORDS', warning);
}
