/** A time in `--to` is a place, not a filter: this tells the user when the difference shows. */
import { isMillraceError } from '../errors/millrace-error.ts';
import { timestampOf } from '../read/read-options.ts';
import type { LinesRequest, StreamAccess } from './store-access.ts';

/** Looking at all would make a short range cost as much as the rest of the stream. */
const RECORDS_CHECKED = 1_000;

/** A warning if a record with a time in a forward range lies shortly behind its end. */
export async function lateRecordWarning(
  stream: StreamAccess,
  name: string,
  { from, to }: Pick<LinesRequest, 'from' | 'to'>,
): Promise<string | undefined> {
  if (typeof to !== 'object' || from === 'last' || from === 'next') return undefined;
  const since = typeof from === 'object' && 'timestamp' in from ? timestampOf(from.timestamp) : -Infinity;
  const until = timestampOf(to.timestamp);
  let end: number | undefined;
  try {
    for await (const { offset, timestamp } of stream.read({ from: to, limit: RECORDS_CHECKED })) {
      if (typeof from === 'number' && offset < from) continue;
      if (timestamp >= until) end ??= offset;
      else if (end !== undefined && timestamp >= since) {
        return (
          `the timestamps of ${name} do not ascend: --to ends before offset ${end}, which leaves out the earlier ` +
          `time at offset ${offset}; to get such records, use a later --to or none, and filter by time`
        );
      }
    }
  } catch (error) {
    // The range itself was read whole.
    if (!isMillraceError(error)) throw error;
  }
  return undefined;
}
