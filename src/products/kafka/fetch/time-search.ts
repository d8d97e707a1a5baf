/** Finds records by their timestamps, which may come in any order. */
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { Stream } from '../../../index.ts';
import { newestTimestampOf } from '../../../internal.ts';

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
      const timestamp = await newestTimestampOf(stream, signal);
      if (timestamp === -Infinity) return undefined;
      const found = await firstSince(stream, timestamp, signal);
      if (found !== undefined) return found;
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) throw error;
    }
  }
}
