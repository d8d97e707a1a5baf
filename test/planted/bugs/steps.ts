/** Bugs of jobs that run in steps. */
import { type PlantedBug, test } from '../bug.ts';

const COMMIT = 'src/coordinator/commands/commit-job.ts';
const CONTRACT = 'coordinator/embedded-coordinator';

export const STEP_BUGS: readonly PlantedBug[] = [
  {
    name: 'job step need not cover its range',
    file: COMMIT,
    source: `const row = live.rows[taken.indexOf(0)];`,
    replacement: `const row = this.#range === undefined ? live.rows[taken.indexOf(0)] : undefined;`,
    breaks: 'a commit accounts for every live run in its range',
    caughtBy: test(CONTRACT, 'must be covered exactly by the commit'),
  },
  {
    name: 'job step commits runs outside its range',
    file: COMMIT,
    source: `if (!parents.includes(run.streamId)) throw`,
    replacement: `if (run.streamId < 0) throw`,
    breaks: 'a commit holds only the streams of its range',
    caughtBy: test(CONTRACT, 'must be covered exactly by the commit'),
  },
  {
    name: 'job step leaves copies without a deadline',
    file: 'src/coordinator/state/apply-job.ts',
    source: `if (range !== undefined) dateCopies(state, plan);`,
    replacement: ``,
    breaks: 'deleted records are erased from the inputs of an unfinished job',
    caughtBy: test('coordinator/embedded-coordinator', 'starts the deletion deadline of the copies'),
  },
  {
    name: 'job step takes the whole stream for swept',
    file: 'src/compaction/job/stepped-job.ts',
    source: `sweptTo: this.#sweptTo }`,
    replacement: `sweptTo: Number.MAX_SAFE_INTEGER }`,
    breaks: 'a deleted key does not come back',
    caughtBy: test('compaction/steps', 'erases replaced values and tombstones of a stream'),
  },
];
