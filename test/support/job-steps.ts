/** Shows that a test has reached the jobs of large stores. A store's own events and counters do not tell them apart. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { SteppedJob } from '../../src/compaction/job/stepped-job.ts';

export const STEP_TRAITS = ['unfinished job', 'sweep', 'unfinished sweep', 'piled-up runs'] as const;
export type StepTrait = (typeof STEP_TRAITS)[number];

/** Reports the traits of each step that a store of this thread commits. Returns a function that ends this. */
export function watchSteps(committed: (trait: StepTrait) => void): () => void {
  const advance = Reflect.get(SteppedJob.prototype, 'advance');
  SteppedJob.prototype.advance = async function (...args) {
    const report = await advance.apply(this, args);
    if (report === undefined) return undefined;
    const { sweep, hints } = this.plan;
    if (sweep !== undefined) committed('sweep');
    if (!this.hasEnded) committed(sweep === undefined ? 'unfinished job' : 'unfinished sweep');
    if (hints['removesRuns'] === true) committed('piled-up runs');
    return report;
  };
  return () => void (SteppedJob.prototype.advance = advance);
}

/** The traits that are reached until the test ends. */
export function stepsDuring(t: TestContext): ReadonlySet<StepTrait> {
  const reached = new Set<StepTrait>();
  t.after(watchSteps((trait) => reached.add(trait)));
  return reached;
}

export function assertReached(reached: ReadonlySet<StepTrait>, wanted: readonly StepTrait[] = STEP_TRAITS): void {
  const missing = wanted.filter((trait) => !reached.has(trait));
  assert.ok(missing.length === 0, `compaction never reached: ${missing.join(', ')}`);
}
