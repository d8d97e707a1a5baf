/**
 * A time in `from` or `to` is a place, not a filter. This finds out from stored time bounds whether the difference
 * shows. Every warning rests on a record that lies behind a later one, so a sorted stream never gets one.
 */
import { sideBySide } from '../base/side-by-side.ts';
import type { FindLimits, FoundRun } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { type BatchSource, type CursorStart, type CursorTarget, readBatchesFrom } from './batch-cursor.ts';
import { ChunkTimes } from './chunk-times.ts';
import { Halt } from './halt.ts';
import { type ReadFrom, type ReadOptions, timestampOf } from './read-options.ts';
import type { InfoSource } from './stream-info.ts';
import { hasTimeFilter, TimeFilter } from './time-filter.ts';

/** These keep the cost of a check from growing with the stream. Of more chunks, a sample is looked at. */
const RUNS_CHECKED: FindLimits = { maxRuns: 1_024, maxBytes: Infinity };
const CHUNKS_CHECKED = { local: 2_048, remote: 16 } as const;

/** Whether the reading relies on timestamps that ascend. */
export function reliesOnOrder(options: ReadOptions): boolean {
  const { from, to, reverse } = options;
  return (isTime(from) || (isTime(to) && reverse !== true)) && !hasTimeFilter(options);
}

export function isTime(place: ReadFrom | undefined): place is { readonly timestamp: number | Date } {
  return typeof place === 'object' && !('reference' in place);
}

/** How every warning of this kind begins. */
export function notAscending(name: string): string {
  return `the timestamps of ${name} do not ascend`;
}

/** A record of a time that was looked for, or where bounds say that one may follow. */
interface Stray {
  readonly offset: number;
  readonly isCertain: boolean;
}

/** The check of one reading. Its methods return the warning, if one is due. */
export class OrderCheck {
  readonly #source: BatchSource & InfoSource;
  readonly #target: CursorTarget;
  readonly #start: CursorStart;
  readonly #options: ReadOptions;
  /** The times that were hoped for. */
  readonly #range: TimeFilter;
  readonly #earlier: TimeFilter;

  constructor(source: BatchSource & InfoSource, target: CursorTarget, start: CursorStart, options: ReadOptions) {
    this.#source = source;
    this.#target = { streamId: target.streamId, name: target.name };
    this.#start = start;
    this.#options = options;
    const [from, to] = [options.from, options.to].map((at) => (isTime(at) ? timestampOf(at.timestamp) : undefined));
    this.#range =
      options.reverse === true
        ? new TimeFilter(Math.floor(to ?? -Infinity) + 1, Math.floor(from ?? Infinity) + 1)
        : new TimeFilter(from ?? -Infinity, to ?? Infinity);
    this.#earlier = new TimeFilter(-Infinity, this.#range.since);
  }

  /** Of a batch that the reading returns. */
  ofBatch(batch: RecordBatch): string | undefined {
    return this.#tooMany(strayIn(batch, this.#earlier));
  }

  /** Of what lies behind the range, once a forward reading has returned the records below `reached`. */
  ofRest(reached: number): Promise<string | undefined> {
    return unlessFailing(async () => this.#tooFew(await this.#endFrom(reached)));
  }

  /** Of the range and what lies behind it, for a caller that does not see all of the reading. */
  ofRange(): Promise<string | undefined> {
    return unlessFailing(async () => {
      const { offset, endOffset } = this.#start;
      const { since } = this.#range;
      const lowest = this.#options.reverse === true ? (endOffset ?? -1) + 1 : offset;
      const first = since === -Infinity ? lowest : await this.#firstSince(lowest, since);
      if (first === Infinity) return undefined;
      const end = await this.#endFrom(first);
      return (await this.#tooFew(end)) ?? this.#tooMany(await this.#findStray(first, end, this.#earlier));
    });
  }

  /** The offset behind the newest record of the range. */
  async #endFrom(from: number): Promise<number> {
    const { offset, endOffset = Infinity, endTimestamp } = this.#start;
    if (this.#options.reverse === true) return offset;
    return endTimestamp === undefined ? endOffset : this.#firstSince(from, endTimestamp);
  }

  async #tooFew(end: number): Promise<string | undefined> {
    const stray = await this.#findStray(end, Infinity, this.#range);
    if (stray === undefined) return undefined;
    const what = stray.isCertain ? 'leaves out the earlier time at' : 'may leave out earlier times at or after';
    return this.#warning(`ends before offset ${end}, which ${what} offset ${stray.offset}`);
  }

  #tooMany(stray: Stray | undefined): string | undefined {
    if (stray === undefined) return undefined;
    const what = stray.isCertain ? 'includes an earlier time at' : 'may include earlier times at or after';
    return this.#warning(`${what} offset ${stray.offset}`);
  }

  #warning(fault: string): string {
    const advice = 'to select records by time, use since and until (--since and --until on the command line)';
    return `${notAscending(this.#target.name)}: the range ${fault}; ${advice}`;
  }

  /** Looks in [`from`, `to`) for `times`, if the first record there is later than them. */
  async #findStray(from: number, to: number, times: TimeFilter): Promise<Stray | undefined> {
    if (from >= to || times.since >= times.until || times.until === Infinity) return undefined;
    // The bounds of the first chunk include records in front of `from`, so it is read.
    const batch = await this.#firstBatch(from, {});
    if (batch === undefined || batch.timestamp(0) < times.until) return undefined;
    const stray = strayIn(batch.first(batch.countBefore(to)), times);
    if (stray !== undefined || batch.nextOffset >= to) return stray;
    const offset = await this.#byBounds(batch.nextOffset, to, times);
    return offset === undefined ? undefined : { offset, isCertain: false };
  }

  async #byBounds(from: number, to: number, times: TimeFilter): Promise<number | undefined> {
    const { coordinator, tail } = this.#source;
    const { streamId } = this.#target;
    const { runs, nextOffset, epoch } = await coordinator.findRuns(streamId, from, RUNS_CHECKED);
    const voidFrom = tail.unflushed.voidFrom(streamId, epoch);
    const unflushedFrom = Math.max(from, Math.min(nextOffset, voidFrom));
    if (unflushedFrom < to) {
      const totals = tail.unflushedTotals(streamId, { firstOffset: from, nextOffset, epoch });
      if (times.needs({ firstTimestamp: Infinity, lastTimestamp: -Infinity, ...totals })) return unflushedFrom;
    }
    for (const run of runs) {
      const [low, high] = [Math.max(from, run.firstOffset), Math.min(to, voidFrom, run.endOffset)];
      if (low >= high || run.records === 0 || !times.needs(run)) continue;
      const isWhole = low === run.firstOffset && high === run.nextOffset;
      if (isWhole || (await this.#hasChunk(run, low, high, times))) return low;
    }
    return undefined;
  }

  /** Whether the bounds of a chunk that begins in [`from`, `to`) meet `times`. */
  async #hasChunk(run: FoundRun, from: number, to: number, times: TimeFilter): Promise<boolean> {
    const { segments, tail } = this.#source;
    const chunks = new ChunkTimes(segments, run, await segments.locate(run));
    const [first, end] = chunks.covering(from, to);
    const count = Math.min(end - first, segments.isRemote ? CHUNKS_CHECKED.remote : CHUNKS_CHECKED.local);
    // Most late records are only a little late: half are the nearest chunks, and the others are evenly spaced.
    const near = Math.floor(count / 2);
    const stride = (end - first - near) / (count - near);
    const sample = Array.from({ length: count }, (_, index) =>
      index < near ? first + index : end - 1 - Math.floor((index - near) * stride),
    );
    const cut = Math.min(run.endOffset, tail.unflushed.voidFrom(run.streamId, run.epoch));
    let isFound = false;
    await sideBySide(sample, async (index) => {
      const { firstOffset, nextOffset } = chunks.span(index, index + 1);
      // The bounds of a chunk that a truncation has cut include records that are gone.
      if (!isFound && firstOffset >= from && nextOffset <= cut && (await chunks.isNeeded(index, times))) isFound = true;
    });
    return isFound;
  }

  /** `Infinity` without such a record. */
  async #firstSince(from: number, since: number): Promise<number> {
    return (await this.#firstBatch(from, { since }))?.firstOffset ?? Infinity;
  }

  async #firstBatch(offset: number, filter: ReadOptions): Promise<RecordBatch | undefined> {
    const { epoch, firstOffset } = this.#start;
    const { signal } = this.#options;
    const start = { offset, epoch, firstOffset, exact: false };
    const options = { ...filter, ...(signal && { signal }), limit: 1 };
    for await (const batch of readBatchesFrom(this.#source, this.#target, start, options, new Halt())) return batch;
    return undefined;
  }
}

function strayIn(batch: RecordBatch, times: TimeFilter): Stray | undefined {
  for (let index = 0; index < batch.length; index += 1) {
    if (times.includes(batch.timestamp(index))) return { offset: batch.offset(index), isCertain: true };
  }
  return undefined;
}

/** What lies outside the range must not fail it. */
async function unlessFailing(check: () => Promise<string | undefined>): Promise<string | undefined> {
  try {
    return await check();
  } catch (error) {
    if (isMillraceError(error)) return undefined;
    throw error;
  }
}
