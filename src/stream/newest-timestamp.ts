/** The largest timestamp of a stream, whose timestamps may come in any order. */
import { rangeOf } from './stream-range.ts';
import type { Stream } from './stream.ts';

const RUNS_AT_ONCE = { maxRuns: 1_024, maxBytes: Infinity };

/**
 * `-Infinity` without a durable record. Throws `ERR_MILLRACE_OFFSET_OUT_OF_RANGE` if records are removed meanwhile.
 * The coordinator knows it of whole runs. Only unflushed records, and runs that have lost some, are read.
 */
export async function newestTimestampOf(stream: Stream, signal: AbortSignal): Promise<number> {
  const { firstOffset, durableOffset } = await rangeOf(stream);
  const { coordinator, tail } = stream.readParts().context;
  const unknown: { from: number; to: number; atMost: number }[] = [];
  let max = -Infinity;
  let from = firstOffset;
  for (let before = -1; from > before && from < durableOffset;) {
    before = from;
    const { runs, epoch } = await coordinator.findRuns(stream.streamId, from, RUNS_AT_ONCE);
    for (const run of runs) {
      const to = Math.min(run.endOffset, tail.unflushed.voidFrom(stream.streamId, epoch));
      if (to <= from) break;
      if (run.firstOffset < from || run.nextOffset > to) unknown.push({ from, to, atMost: run.lastTimestamp });
      else if (run.records > 0) max = Math.max(max, run.lastTimestamp);
      from = to;
    }
  }
  if (from < durableOffset) unknown.push({ from, to: durableOffset, atMost: Infinity });
  for (const span of unknown.reverse()) {
    if (span.atMost <= max) continue;
    for await (const batch of stream.readBatches({ from: span.from, reuse: true, signal })) {
      for (const cursor = batch.cursor(); cursor.next();) max = Math.max(max, cursor.timestamp);
      if (batch.nextOffset >= span.to) break;
    }
  }
  return max;
}
