/** Reads only those runs and chunks whose time bounds a filter needs, in either direction. */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import { RecordBatch } from '../record/record-batch.ts';
import type { BatchMemory } from '../record/record-index.ts';
import { SMALL_RUN_BYTES } from '../segment/format.ts';
import { ChunkTimes } from './chunk-times.ts';
import { batchOf, holdsRecords, type SegmentAccess } from './segment-access.ts';
import type { TimeFilter } from './time-filter.ts';

/** One step judges at most this many chunks, and reads this many bytes unless one chunk has more. */
const STEP_CHUNKS = 4_096;
const STEP_BYTES: number = MIB;
/** What passing a run counts as in `TimeFilter.passedBytes`. */
const RUN_COST: number = KIB;

export class TimeScan {
  readonly #segments: SegmentAccess;
  readonly #filter: TimeFilter;
  readonly #memory: BatchMemory | undefined;
  readonly #isReverse: boolean;

  constructor(segments: SegmentAccess, filter: TimeFilter, memory: BatchMemory | undefined, isReverse: boolean) {
    this.#segments = segments;
    this.#filter = filter;
    this.#memory = memory;
    this.#isReverse = isReverse;
  }

  /** The runs that are read whole. No other may be prefetched. */
  wholeRuns(runs: readonly FoundRun[]): FoundRun[] {
    return runs.filter((run) => this.#isWhole(run));
  }

  /**
   * Forward batches of the run in [`from`, `to`), not filtered yet. An empty one marks how far the scan has skipped.
   * `undefined` if the run is to be read as without a filter.
   */
  batches(run: FoundRun, from: number, to: number): AsyncGenerator<RecordBatch> | undefined {
    return this.#isWhole(run) ? undefined : this.#skipping(run, Math.max(from, run.firstOffset), to);
  }

  #isWhole(run: FoundRun): boolean {
    const filter = this.#filter;
    if (run.records === 0 || !filter.needs(run)) return false;
    if (run.chunks === 1 || run.byteLength <= SMALL_RUN_BYTES) return true;
    return filter.includes(run.firstTimestamp) && filter.includes(run.lastTimestamp);
  }

  async *#skipping(run: FoundRun, from: number, to: number): AsyncGenerator<RecordBatch> {
    if (from >= to) return;
    if (run.records === 0 || !this.#filter.needs(run)) {
      this.#filter.passedBytes += RUN_COST;
      yield RecordBatch.empty(this.#isReverse ? from : to);
      return;
    }
    const times = new ChunkTimes(run, await this.#segments.locate(run));
    const passed = (first: number, end: number): RecordBatch[] => {
      const { firstOffset, nextOffset } = times.span(first, end);
      const [low, high] = [Math.max(from, firstOffset), Math.min(to, nextOffset)];
      return low < high ? [RecordBatch.empty(this.#isReverse ? low : high)] : [];
    };
    for (const [first, end, isRead] of this.#steps(times, ...times.covering(from, to))) {
      if (!isRead) yield* passed(first, end);
      const chunks = isRead ? [...(await this.#segments.chunks(run, times.span(first, end))).entries()] : [];
      for (const [index, chunk] of this.#isReverse ? chunks.reverse() : chunks) {
        times.learn(first + index, chunk.header);
        if (times.isNeeded(first + index, this.#filter) && holdsRecords(chunk, from, to)) {
          yield batchOf(chunk, from, to, this.#memory);
        } else {
          this.#filter.passedBytes += chunk.bytes.length;
          yield* passed(first + index, first + index + 1);
        }
      }
    }
  }

  /**
   * Groups of the chunks [`first`, `end`), in the order of reading. One that is read begins and ends with a chunk that
   * is needed. Reads start small, for readers of few records.
   */
  *#steps(times: ChunkTimes, first: number, end: number): Generator<[first: number, end: number, isRead: boolean]> {
    for (let [done, maxBytes] = [0, STEP_BYTES / 16]; done < end - first;) {
      const step = (count: number): [number, number] =>
        this.#isReverse ? [end - done - count, end - done] : [first + done, first + done + count];
      const endsNeeded = (count: number): boolean =>
        times.isNeeded(this.#isReverse ? end - done - count : first + done + count - 1, this.#filter);
      const isRead = endsNeeded(1);
      const fits = (count: number): boolean =>
        isRead ? times.span(...step(count)).length <= maxBytes : !endsNeeded(count);
      let count = 1;
      while (count < Math.min(STEP_CHUNKS, end - first - done) && fits(count + 1)) count += 1;
      while (endsNeeded(count) !== isRead) count -= 1;
      yield [...step(count), isRead];
      done += count;
      if (isRead) maxBytes = Math.min(4 * maxBytes, STEP_BYTES);
    }
  }
}
