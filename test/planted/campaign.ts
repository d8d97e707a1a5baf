/** `npm run test:planted`: plants known bugs, and fails when the tests miss one. */
import { writeFileSync } from 'node:fs';
import { commandLine, numberOf } from '../support/command-line.ts';
import { findPostgres } from '../support/postgres-server.ts';
import type { PlantedBug } from './bug.ts';
import { PLANTED_BUGS, tableOf, turnOf } from './catalogue.ts';
import { huntAll, runGreen, type Verdict } from './schedule.ts';
import { ScratchTree } from './tree.ts';

const DAY = 86_400_000;

const USAGE = `usage: npm run test:planted -- [options]

Mutation testing: injects known bugs into a copy of the sources, one at a time, and fails if the tests miss one.

  --only <text>     only bugs whose name contains this text
  --count <number>  run only this many; consecutive seeds rotate through all bugs
  --seed <number>   selects the bugs for --count; default the number of days since the epoch
  --jobs <number>   parallel copies; default 2
  --list            print the bugs as a table, without running them
  --json <file>     write the result for each bug as JSON`;

const values = commandLine(USAGE, {
  only: { type: 'string', default: '' },
  count: { type: 'string' },
  seed: { type: 'string' },
  jobs: { type: 'string', default: '2' },
  list: { type: 'boolean', default: false },
  json: { type: 'string' },
});
const count = numberOf('count', values.count);
const seed: number = numberOf('seed', values.seed) ?? Math.floor(Date.now() / DAY);

function tell({ bug: { name, caughtBy }, caught, noticed, seconds }: Verdict): void {
  const fate = caught ? `${caughtBy.file}: ${noticed}` : `SURVIVED ${caughtBy.file}: ${caughtBy.only}`;
  console.log(`${seconds.toFixed(1).padStart(5)} s  ${name.padEnd(52)}  ${fate}`);
}

function save(file: string, verdicts: readonly Verdict[]): void {
  const plain = verdicts.map(({ bug: { name, file: planted, breaks, caughtBy }, ...fate }) => {
    return { name, file: planted, breaks, caughtBy, ...fate };
  });
  writeFileSync(file, `${JSON.stringify(plain, null, 2)}\n`);
}

async function hunt(bugs: readonly PlantedBug[]): Promise<number> {
  const started = performance.now();
  const trees = Array.from({ length: numberOf('jobs', values.jobs) }, () => new ScratchTree());
  try {
    const green = await runGreen(trees, bugs);
    const red = [...green].filter(([, outcome]) => outcome.red || outcome.passed === 0);
    for (const [suite, { output }] of red)
      console.error(`tests fail without a mutation, or no test matched: ${suite}\n${output}`);
    if (red.length > 0) return 1;
    const verdicts = await huntAll(trees, bugs, green, tell);
    if (values.json !== undefined) save(values.json, verdicts);
    const caught = verdicts.filter((verdict) => verdict.caught).length;
    const took = ((performance.now() - started) / 1_000).toFixed(0);
    console.log(`${caught} of ${verdicts.length} caught in ${took} s${count === undefined ? '' : `, seed ${seed}`}`);
    return caught === verdicts.length ? 0 : 1;
  } finally {
    for (const tree of trees) tree.remove();
  }
}

/** Says of the others why they are left out. */
function possible(bugs: readonly PlantedBug[]): PlantedBug[] {
  const missing = 'bin' in findPostgres() ? undefined : 'its tests need PostgreSQL, which is not installed here';
  const [left, kept] = [bugs.filter(({ needs }) => needs !== undefined && missing !== undefined), new Set(bugs)];
  for (const bug of left) {
    kept.delete(bug);
    console.log(`skipped ${bug.name}: ${missing}`);
  }
  return [...kept];
}

const named = PLANTED_BUGS.filter(({ name }) => name.includes(values.only));
const chosen = count === undefined ? named : turnOf(named, count, seed);
if (chosen.length === 0) throw new Error(`no mutation has ${values.only} in its name`);
if (values.list) console.log(tableOf(chosen));
else process.exitCode = await hunt(possible(chosen));
