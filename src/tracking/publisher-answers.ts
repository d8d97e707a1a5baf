/** What the calls of a publisher resolve with. */
import type { GroupSplit } from '../append/durability.ts';
import { offsetAt, type Outcome } from './publisher-call.ts';

/** What became of a published record. */
export interface Published {
  /** Offset of the record; of a duplicate only when it is the publisher's latest record, otherwise `undefined`. */
  readonly offset: number | undefined;
  /** The id was published before, and nothing was appended now. */
  readonly duplicate: boolean;
}

/** What became of records with consecutive ids. */
export interface PublishedRange {
  /** So many records at the front were published before. */
  readonly duplicates: number;
  /** Offset of the first record after them; `undefined` without one. */
  readonly firstOffset: number | undefined;
  /** Where the offsets jump, counted from that record. */
  readonly splits: readonly GroupSplit[];
  /** As `Published.offset`, of the last record. */
  readonly lastOffset: number | undefined;
}

export async function answerEach({ ids, isFresh, durable, splits, originalOf }: Outcome): Promise<Published[]> {
  const first = await durable;
  let fresh = 0;
  const answers: Published[] = [];
  for (let index = 0; index < ids.length; index += 1) {
    if (isFresh[index] === true) answers.push({ offset: offsetAt(fresh++, first, splits), duplicate: false });
    else answers.push({ offset: await originalOf(ids[index] as number), duplicate: true });
  }
  return answers;
}

export async function answerRange({ ids, isFresh, durable, splits, originalOf }: Outcome): Promise<PublishedRange> {
  const firstOffset = await durable;
  const duplicates = isFresh.indexOf(true);
  if (duplicates < 0) {
    return { duplicates: ids.length, firstOffset: undefined, splits, lastOffset: await originalOf(ids.at(-1) ?? -1) };
  }
  return { duplicates, firstOffset, splits, lastOffset: offsetAt(ids.length - duplicates - 1, firstOffset, splits) };
}
