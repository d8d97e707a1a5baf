/** Reads a stream whose records retention, a trim or its deletion may remove meanwhile. */
import { isMillraceError, MillraceError } from '../../../errors/millrace-error.ts';
import type { RecordBatch } from '../../../index.ts';
import type { RecordRange, StreamAccess } from '../store-access.ts';

export type Source = readonly [name: string, access: StreamAccess, range: RecordRange];
type Pages = AsyncGenerator<RecordBatch>;

/** Adds to `warnings` what the pages lack. */
export async function* remainingPages(source: Source, isPrefix: boolean, warnings: string[]): Pages {
  try {
    yield* pastTrims(source, isPrefix, warnings);
  } catch (cause) {
    if (!isMillraceError(cause, 'ERR_MILLRACE_STREAM_NOT_FOUND')) throw cause;
    const [stream] = source;
    if (!isPrefix) throw new MillraceError(cause.code, deletedMeanwhile(stream), { details: { stream }, cause });
    warnings.push(deletedMeanwhile(stream));
  }
}

export function deletedMeanwhile(name: string): string {
  return `stream ${JSON.stringify(name)} was deleted before the export had read all of it`;
}

async function* pastTrims([name, access, range]: Source, isPrefix: boolean, warnings: string[]): Pages {
  const end = Math.min((await access.info()).durableOffset, range.to ?? Infinity);
  for (let resumed: number | undefined; resumed === undefined || resumed < end;) {
    try {
      yield* access.pages(resumed === undefined ? range : { ...range, from: resumed, to: end });
      return;
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE')) throw error;
      const { details } = error;
      const [from, first] = [Number(details['offset']), Number(details['firstOffset'] ?? details['bound'])];
      if (!(from < first) || (!isPrefix && from === range.from)) throw error;
      const removed = `offsets ${from} to ${Math.min(first, end) - 1} of ${JSON.stringify(name)}`;
      if (from < end) warnings.push(`retention or a trim removed ${removed} before the export reached them`);
      resumed = first;
    }
  }
}
