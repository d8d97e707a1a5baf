/**
 * Ends merges of piled-up runs that do not help. Their planner only estimates how many runs they remove, and steps may
 * keep neighbouring runs apart, so the same data could otherwise be copied for ever.
 */
import { type JobLimits, runBound } from '../common/job-limits.ts';
import type { CompactionView } from '../view/view.ts';
import { liveBytesOf, liveRunsOf } from './plan-groups.ts';
import { GAIN_SHARE } from './plan-runs.ts';

/** A merge that takes its inputs in groups may join nothing, and yet prepare the next one. */
const POOR_MERGES_MAX = 8;

export class PoorMerges {
  /** Since the store was last within its bound. Each good merge cancels one. */
  #count = 0;
  /** Of the whole store, at the last poor merge. */
  #runsThen = 0;
  #runs = 0;
  #least = 0;

  /** Whether merges are to wait until the store's runs have changed by as many as one should remove. */
  mustWait({ objects, streams }: CompactionView, limits: JobLimits): boolean {
    const bound = runBound(streams, liveBytesOf(objects), limits);
    this.#runs = liveRunsOf(objects);
    this.#least = bound * GAIN_SHARE;
    if (this.#runs <= bound) this.#count = 0;
    return this.#count >= POOR_MERGES_MAX && Math.abs(this.#runs - this.#runsThen) < this.#least;
  }

  /** A merge has committed its last step, in the round of the last view. */
  finished(runsRemoved: number): void {
    const isPoor = runsRemoved < this.#least;
    this.#count = Math.max(0, this.#count + (isPoor ? 1 : -1));
    if (isPoor) this.#runsThen = this.#runs;
  }
}
