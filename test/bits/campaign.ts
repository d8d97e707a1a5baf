/** `npm run test:bits`: every corruption of every file of the golden stores. */
import { campaignOptions } from '../support/campaign-options.ts';
import { everySubject, Sweep, sweepFrom } from './sweep.ts';

const USAGE = `usage: npm run test:bits -- [options]

Applies every corruption case to every file of the golden stores, round-robin, until done or out of time.

  --seconds <number>  time limit; default 60
  --seed <number>     reproduces the order of cases; printed at the start
  --only <text>       only files whose name contains this text
  --case <number>     rerun one case
  --from <number>     run file by file, starting at this case; prints where to continue, so that a full sweep can
                      be split across runs`;

/** Cases of one file before the next has its turn. */
const TURN = 200;
const REPORT_INTERVAL = 10_000;

const { seconds, seed, only, case: single, from } = campaignOptions(USAGE);
const sweeps = (await everySubject())
  .filter(({ name }) => name.includes(only))
  .map((subject) => new Sweep(subject, seed));
const total = sweeps.reduce((sum, { count }) => sum + count, 0);
console.log(`${from === undefined ? `seed ${seed}: ` : ''}${total} cases in ${sweeps.length} files`);

const started = performance.now();
const end = started + 1_000 * seconds;
let reported = started;

function report(done: number): void {
  if (performance.now() - reported < REPORT_INTERVAL) return;
  reported = performance.now();
  console.log(`${done} of ${total} cases, ${Math.round((1_000 * done) / (reported - started))}/s`);
}

async function runInTurns(): Promise<void> {
  let done = 0;
  for (let left = sweeps; left.length > 0 && performance.now() < end;) {
    for (const sweep of left) {
      for (let index = 0; index < TURN && performance.now() < end; index += 1) {
        if (!(await sweep.next())) break;
        done += 1;
      }
      report(done);
    }
    left = left.filter((sweep) => sweep.done < sweep.count);
  }
  const took = (performance.now() - started) / 1_000;
  console.log(`${done} of ${total} cases in ${took.toFixed(1)} s: each was reported or repaired`);
}

async function runFrom(first: number): Promise<void> {
  let next = first;
  for await (const done of sweepFrom(sweeps, first)) {
    next = done + 1;
    report(next - first);
    if (performance.now() >= end) break;
  }
  console.log(`cases ${first} to ${next - 1} of ${total}: each was reported or repaired`);
  console.log(next < total ? `continue with --from ${next}` : 'no cases remain');
}

if (single !== undefined) {
  for (const sweep of sweeps) await sweep.run(single);
} else if (from !== undefined) {
  await runFrom(from);
} else {
  await runInTurns();
}
