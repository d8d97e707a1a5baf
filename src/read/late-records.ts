/** A time in `to` is a place, not a filter: this tells the user when the difference shows. */
import { isMillraceError } from '../errors/millrace-error.ts';
import { MIB } from '../limits/limits.ts';
import { type ReadFrom, type ReadOptions, timestampOf } from './read-options.ts';

/** Looking at all would make a short range cost as much as the rest of the stream. */
const RECORDS_CHECKED = 1_000;
const VALUE_BYTES_CHECKED: number = MIB;

interface TimedRecord {
  readonly offset: number;
  readonly timestamp: number;
  readonly value: { readonly length: number } | null;
}

interface TimedRecords {
  read(options: { readonly from: ReadFrom; readonly limit: number }): AsyncIterable<TimedRecord>;
}

/**
 * A warning if a record with a time in a forward range lies shortly behind its end. `startOffset` is where the reading
 * started, which is needed if `from` names a place that moves.
 */
export async function lateRecordWarning(
  stream: TimedRecords,
  name: string,
  { from, to, reverse }: Pick<ReadOptions, 'from' | 'to' | 'reverse'>,
  startOffset: number | undefined = lowestOffset(from),
): Promise<string | undefined> {
  if (typeof to !== 'object' || reverse === true || startOffset === undefined) return undefined;
  const since = typeof from === 'object' && 'timestamp' in from ? timestampOf(from.timestamp) : -Infinity;
  const until = timestampOf(to.timestamp);
  let end: number | undefined;
  let [records, bytes] = [0, 0];
  try {
    for await (const { offset, timestamp, value } of towardsEnd(stream, to, startOffset)) {
      if (timestamp >= until) end ??= offset;
      else if (end === undefined) continue;
      else if (timestamp >= since) {
        return (
          `the timestamps of ${name} do not ascend: the range ends before offset ${end}, which leaves out the ` +
          `earlier time at offset ${offset}; to get such records, use a later end or none, and filter by time`
        );
      }
      if (++records === RECORDS_CHECKED || (bytes += value?.length ?? 0) > VALUE_BYTES_CHECKED) break;
    }
  } catch (error) {
    // What lies behind the range must not fail it.
    if (!isMillraceError(error)) throw error;
  }
  return undefined;
}

/** The search by time finds the end of the range, unless a record in front of its start has such a time too. */
async function* towardsEnd(stream: TimedRecords, to: ReadFrom, startOffset: number): AsyncGenerator<TimedRecord> {
  for await (const record of stream.read({ from: to, limit: RECORDS_CHECKED })) {
    if (record.offset < startOffset) {
      yield* stream.read({ from: startOffset, limit: Number.MAX_SAFE_INTEGER });
      return;
    }
    yield record;
  }
}

function lowestOffset(from: ReadFrom = 'first'): number | undefined {
  if (typeof from === 'number') return from;
  return from === 'first' || (typeof from === 'object' && 'timestamp' in from) ? 0 : undefined;
}
