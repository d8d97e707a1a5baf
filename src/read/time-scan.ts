/** Reads only those runs and chunks whose time bounds a filter needs, in either direction. */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import { RecordBatch } from '../record/record-batch.ts';
import type { BatchMemory } from '../record/record-index.ts';
import { ChunkTimes } from './chunk-times.ts';
import { batchOf, type ChunkSpan, holdsRecords, type SegmentAccess } from './segment-access.ts';
import type { TimeFilter } from './time-filter.ts';

/** A run up to this size costs little more than its segment's footer and a chunk. */
const WHOLE_RUN_BYTES: number = 256 * KIB;
/** One step judges this many chunks side by side, and holds this many of their bytes. */
const STEP_CHUNKS = 64;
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
    if (run.chunks === 1 || run.byteLength <= WHOLE_RUN_BYTES) return true;
    return filter.includes(run.firstTimestamp) && filter.includes(run.lastTimestamp);
  }

  async *#skipping(run: FoundRun, from: number, to: number): AsyncGenerator<RecordBatch> {
    if (from >= to) return;
    if (run.records === 0 || !this.#filter.needs(run)) {
      this.#filter.passedBytes += RUN_COST;
      yield RecordBatch.empty(this.#isReverse ? from : to);
      return;
    }
    const times = new ChunkTimes(this.#segments, run, await this.#segments.locate(run));
    for (const [first, end] of this.#steps(times, ...times.covering(from, to))) {
      const parts = partsOf(times, first, await times.choose(first, end, this.#filter));
      for (const { span, isNeeded } of this.#inOrder(parts)) {
        const chunks = isNeeded ? await this.#segments.chunks(run, span) : [];
        for (const chunk of this.#inOrder(chunks)) {
          if (holdsRecords(chunk, from, to)) yield batchOf(chunk, from, to, this.#memory);
        }
        const [low, high] = [Math.max(from, span.firstOffset), Math.min(to, span.nextOffset)];
        if (!isNeeded && low < high) yield RecordBatch.empty(this.#isReverse ? low : high);
      }
    }
  }

  /** Groups of the chunks [`first`, `end`), in the order of reading. They start small, for readers of few records. */
  *#steps(times: ChunkTimes, first: number, end: number): Generator<[first: number, end: number]> {
    for (let done = 0; done < end - first;) {
      const step = (count: number): [number, number] =>
        this.#isReverse ? [end - done - count, end - done] : [first + done, first + done + count];
      let count = Math.min(done + 1, STEP_CHUNKS, end - first - done);
      while (count > 1 && times.span(...step(count)).length > STEP_BYTES) count -= 1;
      yield step(count);
      done += count;
    }
  }

  #inOrder<Item>(items: Item[]): Item[] {
    return this.#isReverse ? items.reverse() : items;
  }
}

interface Part {
  readonly span: ChunkSpan;
  readonly isNeeded: boolean;
}

/** Joins the neighbours among the chunks from `first` on that are all needed, or all not. */
function partsOf(times: ChunkTimes, first: number, needed: readonly boolean[]): Part[] {
  const parts: Part[] = [];
  let start = first;
  for (const [index, isNeeded] of needed.entries()) {
    if (needed[index + 1] === isNeeded) continue;
    parts.push({ span: times.span(start, first + index + 1), isNeeded });
    start = first + index + 1;
  }
  return parts;
}
