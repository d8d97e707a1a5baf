/** The engine beside its baseline: every workload in a process of its own, one after the other. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../src/base/any-error.ts';
import { pairs } from '../../src/products/command/text.ts';
import { Ballast } from '../ballast.ts';
import { benchmark, type Command } from '../benchmark.ts';
import { chosen, count, names, NOISE_FLAGS, size, toggle, UsageError } from '../options.ts';
import { print, say } from '../output.ts';
import { SOURCES } from '../paths.ts';
import { runChild } from '../processes.ts';
import { millraceVersion } from '../provenance.ts';
import { readResults, type Results, RESULTS_VERSION, type WorkloadResult } from '../results.ts';
import { inScratch } from '../scratch.ts';
import { summariseSteal } from '../steal.ts';
import type { Workload } from '../workload.ts';
import { compare, comparisonText } from './check.ts';
import type { WorkloadJob } from './child.ts';
import { resultsText } from './output.ts';
import { WORKLOADS } from './workloads.ts';

const SAVED_RESULTS = join(SOURCES, 'results.json');
const TIMEOUT = 30 * 60_000;
const TIMEOUT_QUICK = 120_000;

export const command: Command = benchmark({
  about: `Compares millrace with a baseline from the same run: the cost of a copy and a synced write on this machine.

${pairs(WORKLOADS.map(({ name, what }) => [`  ${name}`, what])).trimEnd()}`,
  flags: {
    rounds: count('rounds of each workload', 7, 2),
    only: names('run workloads whose name contains one of these'),
    size: size('user bytes of the sustained workload', '8GB', '256MiB'),
    ...NOISE_FLAGS,
    check: toggle('exit with 1 if a ratio is worse than in the run saved by --json bench/results.json, beyond noise'),
  },
  async run({ rounds, only, size: sustainedBytes, repeats, ballastBytes, check, quick }, { dir, facts }) {
    const asked = chosen(WORKLOADS, only);
    // Before hours of measuring, not after them.
    const before = check ? earlierResults() : undefined;
    const engine = millraceVersion();
    const ballast = new Ballast(dir, ballastBytes);
    const workloads: WorkloadResult[] = [];
    for (const [index, workload] of asked.entries()) {
      say(`${index + 1}/${asked.length} ${workload.name}: ${workload.what}`);
      await ballast.fill();
      const job = { name: workload.name, quick, rounds, repeats, sustainedBytes };
      workloads.push(await inScratch(dir, (own) => runWorkload(workload, { ...job, dir: own })));
    }
    const steal = summariseSteal(workloads);
    const results: Results = { version: RESULTS_VERSION, kind: 'bench', ...facts, engine, steal, workloads };
    print(resultsText(results));
    const changes = before === undefined ? [] : compare(before, results);
    if (before !== undefined) print(comparisonText(changes, before, results));
    if (workloads.some(({ failure }) => failure !== undefined) || changes.some(({ worse }) => worse))
      process.exitCode = 1;
    return results;
  },
});

function earlierResults(): Results {
  if (existsSync(SAVED_RESULTS)) return readResults(SAVED_RESULTS);
  throw new UsageError('--check needs an earlier run: save one with --json bench/results.json');
}

/** A workload that fails says so and costs the others nothing. */
async function runWorkload({ name, what, baseline }: Workload, job: WorkloadJob): Promise<WorkloadResult> {
  const begun = performance.now();
  try {
    return await runChild('engine/child.js', job, { timeout: job.quick ? TIMEOUT_QUICK : TIMEOUT });
  } catch (error) {
    return {
      name,
      what,
      floor: baseline,
      figures: [],
      failure: messageOf(error),
      seconds: (performance.now() - begun) / 1_000,
    };
  }
}
