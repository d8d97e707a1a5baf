/** Counts the records in a part of a run that key compaction has thinned out. No index says where its gaps are. */
import { lru } from '../base/lru.ts';
import type { Coordinator, FindLimits, FoundRun } from '../coordinator/coordinator.ts';

/** Answers that are remembered, in all and of one run. One that is forgotten takes a read again. */
const COUNTS_MAX = 65_536;
export const RUN_COUNTS_MAX = 1_024;
export const RUNS_AT_ONCE: FindLimits = { maxRuns: 256, maxBytes: Infinity };

/** The batches with the run's records from `from` to `to - 1`. */
type Scan = (run: FoundRun, from: number, to: number) => AsyncIterable<{ readonly length: number }>;
/** An offset, and the run's records below it. */
type KnownCount = readonly [offset: number, records: number];

/** Whether every offset of the run has a record. */
export function isDense({ firstOffset, nextOffset, records }: FoundRun): boolean {
  return records === nextOffset - firstOffset;
}

export class RunCounts {
  /** By stream id, the epoch in which all its runs were found dense. */
  readonly #denseEpochs = lru<number, number>(COUNTS_MAX);
  readonly #scan: Scan;
  /** The most recently used come last. */
  readonly #counts = lru<string, readonly KnownCount[]>(COUNTS_MAX, { weigh: (counts) => counts.length });
  /** Counts under way, by run and offset. Polls must not pile up reads on a slow object store. */
  readonly #counting = new Map<string, Promise<number>>();

  constructor(scan: Scan) {
    this.#scan = scan;
  }

  /** Reads from the nearest end or earlier answer, so following a consumer costs only what it has passed. */
  async below(run: FoundRun, offset: number): Promise<number> {
    if (offset <= run.firstOffset || run.records === 0) return 0;
    if (offset >= run.nextOffset) return run.records;
    if (isDense(run)) return offset - run.firstOffset;
    const name = `${run.objectKey}:${run.byteOffset}`;
    const count = (key: string) => this.#count(name, run, offset).finally(() => this.#counting.delete(key));
    return this.#counting.getOrInsertComputed(`${name}:${offset}`, count);
  }

  /**
   * Whether a truncation may have cut a run with gaps. The totals count such a run whole, which can make up for the
   * gaps. A stream without any is walked once in each epoch.
   */
  async mayHideGaps(coordinator: Pick<Coordinator, 'findRuns'>, streamId: number, epoch: number): Promise<boolean> {
    if (epoch === 0 || this.#denseEpochs.get(streamId) === epoch) return false;
    for (let offset = 0, end = Infinity; offset < end;) {
      const { runs, nextOffset } = await coordinator.findRuns(streamId, offset, RUNS_AT_ONCE);
      if (!runs.every(isDense)) return true;
      end = Math.min(end, nextOffset);
      offset = runs.at(-1)?.endOffset ?? end;
    }
    this.#denseEpochs.set(streamId, epoch);
    return false;
  }

  async #count(name: string, run: FoundRun, offset: number): Promise<number> {
    const known: KnownCount[] = [
      [run.firstOffset, 0],
      [run.nextOffset, run.records],
      ...(this.#counts.get(name) ?? []),
    ];
    const distance = ([at]: KnownCount): number => Math.abs(at - offset);
    const [nearest, base] = known.reduce((best, count) => (distance(count) < distance(best) ? count : best));
    let records = base;
    if (nearest !== offset) {
      for await (const { length } of this.#scan(run, Math.min(nearest, offset), Math.max(nearest, offset)))
        records += nearest < offset ? length : -length;
    }
    const others = this.#counts.get(name)?.filter(([at]) => at !== offset) ?? [];
    this.#counts.set(name, [...others.slice(1 - RUN_COUNTS_MAX), [offset, records]]);
    return records;
  }
}
