/** The `librdkafka` stage of `npm run test:explore`: librdkafka's own integration tests against the listener. */
import { mkdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { commandLine, numberOf } from '../../support/command-line.ts';
import { buildLibrdkafka } from './build.ts';
import { type Case, CASES, KNOWN_FAILURES } from './cases.ts';
import { runCase } from './run-case.ts';
import { problemOf, skippedParts } from './verdict.ts';

const USAGE = `usage: [TEST_DEBUG=protocol] node test/kafka/librdkafka/main.ts [--only <regexp>] [--parallel <n>]

Downloads and builds librdkafka once, then runs its tests whose names match, 12 at a time by default.`;

type Outcome = 'pass' | 'known' | 'FAIL';

const options = commandLine(USAGE, {
  only: { type: 'string', default: '' },
  parallel: { type: 'string', default: '12' },
});
const chosen = CASES.filter(({ name }) => new RegExp(options.only).test(name));
const parallel = numberOf('parallel', options.parallel);
const root = await buildLibrdkafka(availableParallelism());
mkdirSync(join(root, 'logs'), { recursive: true });

const outcomes = new Map<Case, Outcome>();
const waiting = chosen.values();
await Promise.all(
  Array.from({ length: parallel }, async () => {
    for (const next of waiting) outcomes.set(next, await judge(next));
  }),
);
for (const title of new Set(chosen.map(({ section }) => section))) {
  summarize(
    title,
    chosen.filter(({ section }) => section === title),
  );
}
summarize('librdkafka', chosen);
if (outcomes.size === 0 || [...outcomes.values()].includes('FAIL')) process.exitCode = 1;

async function judge(entry: Case): Promise<Outcome> {
  const logPath = join(root, 'logs', `${entry.name.replace('/', '-')}.log`);
  const started = performance.now();
  const run = await runCase(root, entry, logPath);
  const report = (outcome: Outcome, ...notes: string[]): Outcome => {
    const seconds = Math.round((performance.now() - started) / 1000);
    process.stdout.write(`${[`${outcome.padEnd(6)}${entry.name} (${seconds} s)`, ...notes].join('\n        ')}\n`);
    return outcome;
  };
  const problem = problemOf(entry, run);
  const known = KNOWN_FAILURES[entry.name];
  if (problem !== undefined) {
    return known?.symptom.test(problem) ? report('known', known.reason) : report('FAIL', problem, logPath);
  }
  if (known !== undefined) return report('FAIL', 'it passes, so it must not be listed as a known failure');
  return report('pass', ...skippedParts(run.output).map((reason) => `left out by the test: ${reason}`));
}

function summarize(title: string, cases: readonly Case[]): void {
  const count = (outcome: Outcome): number => cases.filter((entry) => outcomes.get(entry) === outcome).length;
  const failures = `failures: ${count('known')} known, ${count('FAIL')} unexpected`;
  process.stdout.write(`${title}: ${count('pass')} of ${cases.length} passed; ${failures}\n`);
}
