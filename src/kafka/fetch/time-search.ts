/** Finds records by their timestamps, which may come in any order. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { rangeOf } from '../../stream/stream-range.ts';
import type { Stream } from '../../stream/stream.ts';

const RUNS_AT_ONCE = { maxRuns: 1_024, maxBytes: Infinity };

export interface TimedOffset {
  readonly offset: number;
  readonly timestamp: number;
}

/** The first record, in offset order, with this timestamp or a later one. */
export async function firstSince(
  stream: Stream,
  timestamp: number,
  signal: AbortSignal,
): Promise<TimedOffset | undefined> {
  for await (const batch of stream.readBatches({ from: { timestamp }, limit: 1, signal })) {
    return { offset: batch.offset(0), timestamp: batch.timestamp(0) };
  }
  return undefined;
}

/** The first record with the largest timestamp. Starts again when records are removed meanwhile. */
export async function firstWithMaxTimestamp(stream: Stream, signal: AbortSignal): Promise<TimedOffset | undefined> {
  for (;;) {
    try {
      const timestamp = await maxTimestamp(stream, signal);
      if (timestamp === -Infinity) return undefined;
      const found = await firstSince(stream, timestamp, signal);
      if (found !== undefined) return found;
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) throw error;
    }
  }
}

/** The coordinator knows it of whole runs. Only unflushed records, and runs that have lost some, are read. */
async function maxTimestamp(stream: Stream, signal: AbortSignal): Promise<number> {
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
