/** Finds the runs of one backward read with `findRuns` alone, for a coordinator without `findRunsBefore`. */
import { assert } from '../../base/assert.ts';
import type { Coordinator, FoundRuns } from '../coordinator.ts';

const GROWTH = 8;
/** Runs of one answer while searching a gap: as many as PostgreSQL gives. */
const SEARCH_RUNS_MAX = 10_000;

export class BackwardSearch {
  readonly #coordinator: Coordinator;
  readonly #streamId: number;
  /** Offsets that a run covered on average in the last search: where the next one begins is a guess from it. */
  #runSpan = 1;

  constructor(coordinator: Coordinator, streamId: number) {
    this.#coordinator = coordinator;
    this.#streamId = streamId;
  }

  /**
   * `findRuns` only looks forwards, so it is asked for a window of offsets that ends at `end`. The window shrinks when
   * it holds more runs than an answer does, and moves back and grows when none of them has records.
   */
  async find(before: number, wanted: number): Promise<FoundRuns> {
    let end = before;
    let maxRuns = wanted;
    // Half of what an answer holds, since runs differ in size.
    let span = Math.ceil((this.#runSpan * wanted) / 2);
    for (;;) {
      const limits = { maxRuns, maxBytes: Number.MAX_SAFE_INTEGER };
      const found = await this.#coordinator.findRuns(this.#streamId, Math.max(0, end - span), limits);
      const inWindow = found.runs.filter(({ firstOffset }) => firstOffset < end);
      const [first] = inWindow;
      const reached = inWindow.at(-1)?.endOffset ?? 0;
      if (Math.min(end, found.nextOffset) <= found.firstOffset) return { ...found, runs: [] };
      if (first === undefined) {
        assert(found.nextOffset < end, 'runs cover the offsets below the high watermark');
        end = found.nextOffset;
      } else if (reached < Math.min(end, found.nextOffset)) {
        span = Math.ceil((end - reached) / 2);
      } else {
        this.#runSpan = (reached - first.firstOffset) / inWindow.length;
        const runs = inWindow.filter(({ records }) => records > 0).reverse();
        if (runs.length > 0 || first.firstOffset <= found.firstOffset) return { ...found, runs };
        span = (end - first.firstOffset) * GROWTH;
        maxRuns = Math.min(SEARCH_RUNS_MAX, maxRuns * GROWTH * 2);
        end = first.firstOffset;
      }
    }
  }
}
