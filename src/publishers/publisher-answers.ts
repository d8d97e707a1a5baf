/** What the calls of a publisher resolve with. */
import { DUPLICATE, type GroupSplit, isDuplicate, offsetAt } from '../append/durability.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import type { Outcome } from './publisher-call.ts';

/** What became of a published record. */
export interface Published {
  /** The record's offset. For a duplicate it is `undefined`, unless the original is the publisher's latest record. */
  readonly offset: number | undefined;
  /** The id was published before, and nothing was appended now. */
  readonly duplicate: boolean;
}

/** What became of records with consecutive ids. */
export interface PublishedRange {
  /** The number of records up to and including the last duplicate. */
  readonly duplicates: number;
  /** The offset of the first record after the duplicates; `undefined` if there is none. */
  readonly firstOffset: number | undefined;
  /** Where the offsets jump. The indexes count from the first record after the duplicates. */
  readonly splits: readonly GroupSplit[];
  /** What `Published.offset` would be for the last record. */
  readonly lastOffset: number | undefined;
}

/**
 * `appended` resolves with the offset of a call's first fresh record, and `confirmed` is a diskless store's check that
 * the originals of its duplicates are stored. Resolves as `appended` does, unless `confirmed` rejects. If an original
 * is missing, the error also tells the sender that the call's fresh records are stored.
 */
export async function onceConfirmed(
  confirmed: Promise<void>,
  appended: Promise<number>,
  freshIds: readonly number[],
  splits: readonly GroupSplit[],
): Promise<number> {
  await Promise.allSettled([confirmed, appended]);
  const first = await appended;
  await confirmed.catch((error: unknown) => {
    if (!isMillraceError(error, 'ERR_MILLRACE_INVALID_ARGUMENT') || freshIds.length === 0) throw error;
    const storedRanges = [{ index: 0, offset: first }, ...splits]
      .map(({ index, offset }, part) => ({
        firstOffset: offset,
        records: (splits[part]?.index ?? freshIds.length) - index,
      }))
      .filter(({ firstOffset, records }) => records > 0 && !isDuplicate(firstOffset));
    const message = `${error.message}. The call's new ids, from ${freshIds[0]} on, are stored`;
    const details = { ...error.details, storedRecords: storedRanges.reduce((sum, { records }) => sum + records, 0) };
    // The HTTP server reports the stored offsets. `details` cannot hold a list, so they get a property of their own.
    throw Object.assign(new MillraceError(error.code, message, { details }), { storedRanges });
  });
  return first;
}

export async function answerEach({ ids, isFresh, durable, splits, originalOf }: Outcome): Promise<Published[]> {
  const first = await durable;
  let fresh = 0;
  const answers: Published[] = [];
  for (let index = 0; index < ids.length; index += 1) {
    const offset = isFresh[index] !== false ? offsetAt(fresh++, first, splits) : DUPLICATE;
    if (!isDuplicate(offset)) answers.push({ offset, duplicate: false });
    else answers.push({ offset: await originalOf(ids[index] as number), duplicate: true });
  }
  return answers;
}

export async function answerRange({ ids, isFresh, durable, splits, originalOf }: Outcome): Promise<PublishedRange> {
  const first = await durable;
  const known = isFresh.lastIndexOf(false) + 1;
  const parts = [{ index: 0, offset: first }, ...splits].filter(({ index }) => known + index < ids.length);
  const [start, ...rest] = parts.slice(parts.findLastIndex(({ offset }) => isDuplicate(offset)) + 1);
  if (start === undefined) {
    const lastOffset = await originalOf(ids.at(-1) ?? -1);
    return { duplicates: ids.length, firstOffset: undefined, splits: [], lastOffset };
  }
  return {
    duplicates: known + start.index,
    firstOffset: start.offset,
    splits: rest.map(({ index, offset }) => ({ index: index - start.index, offset })),
    lastOffset: offsetAt(ids.length - known - 1, first, splits),
  };
}
