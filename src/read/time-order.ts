/**
 * A time in `from` or `to` is a place, not a filter. This finds out from stored time bounds whether the difference
 * shows. It claims disorder only of a record that lies behind a later one, so never of a sorted stream.
 */
import { viewOf } from '../base/bytes.ts';
import { READ_COST } from '../base/loop-share.ts';
import type { FindLimits, FoundRun } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { CHUNK_HEADER_BYTES, readChunkHeader } from '../segment/chunk-format.ts';
import { SMALL_RUN_BYTES } from '../segment/format.ts';
import {
  type BatchSource,
  checkReadable,
  type CursorStart,
  type CursorTarget,
  readBatchesFrom,
} from './batch-cursor.ts';
import { ChunkTimes } from './chunk-times.ts';
import { earliestTimes, RUNS_A_STEP } from './earliest-times.ts';
import { Halt } from './halt.ts';
import { withoutLosing } from './lost-objects.ts';
import { type ReadFrom, type ReadOptions, timestampOf } from './read-options.ts';
import type { InfoSource } from './stream-info.ts';
import { hasTimeFilter, TimeFilter } from './time-filter.ts';
import { RUN_COST } from './time-scan.ts';

/** In a sorted stream, the first runs settle it. */
const FIRST_RUNS: FindLimits = { maxRuns: 4, maxBytes: Infinity };
/** Chunk headers that are fetched side by side. A large remote run gets one such step in each check. */
const HEADERS_A_STEP = 64;
const UNCHECKED = 'were not checked for their order from offset';
const ADVICE = 'to select records by time, use since and until (--since and --until on the command line)';

/** Whether the reading relies on timestamps that ascend. */
export function reliesOnOrder(options: ReadOptions): boolean {
  const { from, to, reverse } = options;
  return (isTime(from) || (isTime(to) && reverse !== true)) && !hasTimeFilter(options);
}

export function isTime(place: ReadFrom | undefined): place is { readonly timestamp: number | Date } {
  return typeof place === 'object' && !('reference' in place);
}

/** How every warning of this kind begins. */
export function timestampsOf(name: string): string {
  return `the timestamps of ${name} `;
}

/** For a reading that begins before its check has ended. */
export function notCheckedInTime(name: string): string {
  return `${timestampsOf(name)}were not checked for their order, which took too long; ${ADVICE}`;
}

/** Whether a warning about the stream `name` says only that the check has stopped early. */
export function isUnchecked(warning: string, name: string): boolean {
  return warning.startsWith(timestampsOf(name) + UNCHECKED);
}

/** A record of a time that was looked for, where bounds say that one may follow, or where the search has stopped. */
interface Stray {
  readonly offset: number;
  readonly evidence: 'record' | 'bounds' | 'none';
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
      const tooFew = await this.#tooFew(end);
      if (tooFew !== undefined && !isUnchecked(tooFew, this.#target.name)) return tooFew;
      return this.#tooMany(await this.#findStray(first, end, this.#earlier)) ?? tooFew;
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
    const what =
      stray.evidence === 'record' ? 'leaves out the earlier time at' : 'may leave out earlier times at or after';
    return this.#warning(`ends before offset ${end}, which ${what}`, stray);
  }

  #tooMany(stray: Stray | undefined): string | undefined {
    if (stray === undefined) return undefined;
    const what = stray.evidence === 'record' ? 'includes an earlier time at' : 'may include earlier times at or after';
    return this.#warning(what, stray);
  }

  #warning(fault: string, { offset, evidence }: Stray): string {
    const finding =
      evidence === 'none'
        ? `${UNCHECKED} ${offset} on, which would take too many requests`
        : `do not ascend: the range ${fault} offset ${offset}`;
    return `${timestampsOf(this.#target.name)}${finding}; ${ADVICE}`;
  }

  /** Looks in [`from`, `to`) for `times`, if the first record there is later than them. */
  async #findStray(from: number, to: number, times: TimeFilter): Promise<Stray | undefined> {
    if (from >= to || times.since >= times.until || times.until === Infinity) return undefined;
    // The bounds of the first chunk include records in front of `from`, so it is read.
    const batch = await this.#firstBatch(from, {});
    if (batch === undefined || batch.timestamp(0) < times.until) return undefined;
    const stray = strayIn(batch.first(batch.countBefore(to)), times);
    if (stray !== undefined || batch.nextOffset >= to) return stray;
    return withoutLosing(this.#source.coordinator, () => this.#byBounds(batch.nextOffset, to, times));
  }

  async #byBounds(from: number, to: number, times: TimeFilter): Promise<Stray | undefined> {
    const { coordinator, tail } = this.#source;
    const { streamId } = this.#target;
    let found = await coordinator.findRuns(streamId, from, FIRST_RUNS);
    const earliestFrom = await earliestTimes(this.#source, this.#target, from, found);
    let low = from;
    let unchecked: Stray | undefined;
    const isDone = (): boolean => low >= to || earliestFrom(low) >= times.until;
    for (; !isDone(); found = await coordinator.findRuns(streamId, low, RUNS_A_STEP)) {
      const [before, voidFrom] = [low, tail.unflushed.voidFrom(streamId, found.epoch)];
      for (const run of found.runs) {
        const high = Math.min(to, voidFrom, run.endOffset);
        const stray = times.needs(run)
          ? await this.#inRun(run, Math.max(low, run.firstOffset), high, times)
          : undefined;
        if (stray !== undefined && stray.evidence !== 'none') return stray;
        unchecked ??= stray;
        low = Math.max(low, high);
        if (isDone()) return unchecked;
      }
      if (low === before) {
        const totals = tail.unflushedTotals(streamId, { ...found, firstOffset: low });
        const isMet = times.needs({ firstTimestamp: Infinity, lastTimestamp: -Infinity, ...totals });
        return isMet ? { offset: low, evidence: 'bounds' } : unchecked;
      }
      await this.#pause(RUN_COST * found.runs.length);
    }
    return unchecked;
  }

  /** Looks in [`from`, `to`) of a run whose bounds meet `times`. No record rests on this, so headers alone will do. */
  async #inRun(run: FoundRun, from: number, to: number, times: TimeFilter): Promise<Stray | undefined> {
    if (from >= to || run.records === 0) return undefined;
    if (from === run.firstOffset && to === run.nextOffset) return { offset: from, evidence: 'bounds' };
    const { segments } = this.#source;
    const chunks = new ChunkTimes(run, await segments.locate(run), 'unverified');
    const [first, last] = chunks.covering(from, to);
    const end = chunks.endBefore(first, last, times.until);
    let stepsLeft = segments.isRemote && run.byteLength > SMALL_RUN_BYTES ? 1 : Infinity;
    for (let index = first; index < end; index += 1) {
      if (!chunks.isNeeded(index, times)) continue;
      const { firstOffset, nextOffset } = chunks.span(index, index + 1);
      const offset = Math.max(from, firstOffset);
      if (!chunks.isKnown(index)) {
        if (stepsLeft-- === 0) return { offset, evidence: 'none' };
        await this.#readHeaders(run, chunks, index, Math.min(HEADERS_A_STEP, end - index));
        if (!chunks.isNeeded(index, times)) continue;
      }
      if (firstOffset >= from && nextOffset <= to) return { offset, evidence: 'bounds' };
      // These bounds include other records, such as those that a truncation has cut.
      const batch = await this.#firstBatch(offset, {});
      const stray = batch && strayIn(batch.first(batch.countBefore(to)), times);
      if (stray !== undefined) return stray;
    }
    return undefined;
  }

  async #readHeaders(run: FoundRun, chunks: ChunkTimes, first: number, count: number): Promise<void> {
    const read = async (index: number): Promise<void> => {
      const header = await this.#source.segments.peek(run, chunks.span(index, index + 1).position, CHUNK_HEADER_BYTES);
      chunks.learn(index, readChunkHeader(viewOf(header), 0));
    };
    await Promise.all(Array.from({ length: count }, (_, index) => read(first + index)));
    await this.#pause(count * READ_COST);
  }

  async #pause(bytes: number): Promise<void> {
    await this.#source.loopShare.pause(bytes);
    checkReadable(this.#source, this.#options.signal, new Halt());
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
    if (times.includes(batch.timestamp(index))) return { offset: batch.offset(index), evidence: 'record' };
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
