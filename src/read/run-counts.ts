/** Counts the records in a part of a run that has gaps. No index says where the gaps are, so the part is scanned. */
import { lru } from '../base/lru.ts';
import type { Coordinator, FindLimits, FoundRun } from '../coordinator/coordinator.ts';

/** How many counts are remembered in all, and for one run. A forgotten count takes another scan. */
const COUNTS_MAX = 65_536;
export const RUN_COUNTS_MAX = 1_024;
export const RUNS_AT_ONCE: FindLimits = { maxRuns: 256, maxBytes: Infinity };

/** Yields the batches with the run's records from `from` to `to - 1`. */
type Scan = (run: FoundRun, from: number, to: number) => AsyncIterable<{ readonly length: number }>;
/** An offset, and how many of the run's records lie below it. */
type KnownCount = readonly [offset: number, records: number];

/** Whether every offset of the run has a record. */
export function isDense({ firstOffset, nextOffset, records }: FoundRun): boolean {
  return records === nextOffset - firstOffset;
}

export class RunCounts {
  /** For each stream id, the epoch in which none of the stream's runs was found to have gaps. */
  readonly #denseEpochs = lru<number, number>(COUNTS_MAX);
  readonly #scan: Scan;
  /** The remembered counts of each run, with the most recently used one last. */
  readonly #counts = lru<string, readonly KnownCount[]>(COUNTS_MAX, { weigh: (counts) => counts.length });
  /**
   * The scans in progress, by run and offset. Calls for the same count share one scan, so that a caller who asks
   * periodically does not pile up requests on a slow object store.
   */
  readonly #counting = new Map<string, Promise<number>>();

  constructor(scan: Scan) {
    this.#scan = scan;
  }

  /**
   * Returns how many of the run's records lie below `offset`. It scans from the nearest offset whose count is known, so
   * counting again at a consumer's new offset reads only what the consumer has passed since.
   */
  async below(run: FoundRun, offset: number): Promise<number> {
    if (offset <= run.firstOffset || run.records === 0) return 0;
    if (offset >= run.nextOffset) return run.records;
    if (isDense(run)) return offset - run.firstOffset;
    const name = `${run.objectKey}:${run.byteOffset}`;
    const count = (key: string) => this.#count(name, run, offset).finally(() => this.#counting.delete(key));
    return this.#counting.getOrInsertComputed(`${name}:${offset}`, count);
  }

  /**
   * Whether a stream that was truncated has a run with gaps. Gaps normally show because the coordinator's total of
   * records is below the stream's number of offsets. But that total includes the truncated records of a run with gaps,
   * and these may make up for the missing ones. If no run has gaps, that is remembered until the epoch changes.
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
