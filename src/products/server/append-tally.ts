/** Appends batches of one request, as a publisher or not, and keeps account of where the records went. */
import type { Published, Publisher, Stream } from '../../index.ts';
import { type GroupSplit, StagedRecords } from '../../internal.ts';
import type { AppendTarget, Records } from '../lines/bounded-appender.ts';
import { invalid } from '../../errors/argument-checks.ts';

/** Records with consecutive offsets. */
export interface OffsetRange {
  readonly firstOffset: number;
  records: number;
}

/** Other writers of the stream may come in between again and again; the answer stays small all the same. */
const RANGES_MAX = 1_000;

export interface PublisherPosition {
  readonly publisher: Publisher;
  /** Id of the first record; each later one has the next, unless it names its own. */
  readonly firstPublishingId: number;
}

export class AppendTally implements AppendTarget {
  readonly inputBytes: number;
  readonly #stream: Stream;
  readonly #withdrawal: AbortSignal;
  readonly #publisher: Publisher | undefined;
  #nextPublishingId: number;
  /** All of the request's records before this id are durable. */
  #settledPublishingId: number;
  #publishing: Promise<number> | undefined;
  readonly #ranges: OffsetRange[] = [];
  #ranged = true;
  #records = 0;
  #duplicates = 0;

  /** `withdrawal` withdraws the records that still wait for room. */
  constructor(stream: Stream, withdrawal: AbortSignal, position?: PublisherPosition) {
    this.inputBytes = stream.inputBytes;
    this.#stream = stream;
    this.#withdrawal = withdrawal;
    this.#publisher = position?.publisher;
    this.#nextPublishingId = position?.firstPublishingId ?? 0;
    this.#settledPublishingId = this.#nextPublishingId;
  }

  /** Throws what records are refused with before any of them is published or appended. */
  appendOrThrow(records: Records): Promise<number> {
    if (this.#publisher !== undefined) return (this.#publishing = this.#publish(this.#publisher, records));
    const { length } = records;
    const splits: GroupSplit[] = [];
    return this.#stream.appendOrThrow(records, splits, this.#withdrawal).then((firstOffset) => {
      for (const [part, { index, offset }] of [{ index: 0, offset: firstOffset }, ...splits].entries()) {
        this.#add(offset, (splits[part]?.index ?? length) - index);
      }
      return firstOffset;
    });
  }

  /** All of them from this offset on, or none. */
  async appendAt(expectedOffset: number, records: StagedRecords): Promise<void> {
    await this.#stream.appendSpool(records, expectedOffset, this.#withdrawal);
    if (records.length > 0) this.#add(expectedOffset, records.length);
  }

  async #publish(publisher: Publisher, records: Records): Promise<number> {
    const ids = this.#idsOf(records);
    const nextId = this.#nextPublishingId;
    const earlier = this.#publishing;
    const answers = await published(publisher, ids, records, this.#withdrawal).catch((error: unknown) => {
      const { storedRanges = [] } = error as { readonly storedRanges?: readonly OffsetRange[] };
      for (const range of storedRanges) this.#add(range.firstOffset, range.records);
      throw error;
    });
    for (const { offset, duplicate } of answers) {
      if (duplicate) this.#duplicates += 1;
      else this.#add(offset ?? 0, 1);
    }
    // A sender that resumes must not pass a batch that was refused.
    await earlier;
    this.#settledPublishingId = nextId;
    return 0;
  }

  /** What is durable by now. `ranges` is left out when there are too many. */
  summary(): Record<string, unknown> {
    return {
      records: this.#records,
      duplicates: this.#duplicates,
      ...(this.#ranged ? { ranges: this.#ranges } : {}),
      ...(this.#publisher === undefined ? {} : { nextPublishingId: this.#settledPublishingId }),
    };
  }

  #idsOf(records: Records): number[] {
    const named = records instanceof StagedRecords ? records.publishingIds : undefined;
    const ids: number[] = [];
    for (let index = 0; index < records.length; index += 1) {
      const given = named?.[index] ?? NaN;
      const publishingId = Number.isNaN(given) ? this.#nextPublishingId : given;
      this.#nextPublishingId = publishingId + 1;
      if (!Number.isSafeInteger(publishingId)) {
        throw invalid('publishing id must not exceed 2^53 - 1');
      }
      ids.push(publishingId);
    }
    return ids;
  }

  #add(firstOffset: number, records: number): void {
    this.#records += records;
    const last = this.#ranges.at(-1);
    if (last !== undefined && last.firstOffset + last.records === firstOffset) last.records += records;
    else if (this.#ranges.length < RANGES_MAX) this.#ranges.push({ firstOffset, records });
    else this.#ranged = false;
  }
}

function published(publisher: Publisher, ids: number[], records: Records, signal: AbortSignal): Promise<Published[]> {
  if (records instanceof StagedRecords) return publisher.appendStaged(ids, records, signal);
  const staged = new StagedRecords();
  staged.addAll(records);
  const answers = publisher.appendStaged(ids, staged, signal);
  staged.release();
  return answers;
}
