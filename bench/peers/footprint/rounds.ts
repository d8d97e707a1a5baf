/** Runs a plan, with a new process for each sample. */
import { closeSync, fsyncSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { makeDirectory } from '../../paths.ts';
import { runBareChild } from '../../processes.ts';
import { inRounds } from '../../rounds.ts';
import type { Values } from '../../workload.ts';
import type { FootprintJob, Phase, Step } from './job.ts';

const TIMEOUT = 3 * 60_000;

/** The samples of one engine in one phase. */
export interface Series {
  readonly workload: string;
  readonly step: Step;
  readonly engine: string;
  readonly count: number;
  readonly samples: Values[];
  failure?: string;
}

/** An engine that fails leaves the workload, and costs the others nothing. */
export async function runPhases(
  phases: readonly Phase[],
  parent: string,
  progress: (line: string) => void,
): Promise<Series[]> {
  const all: Series[] = [];
  for (const { workload, step, rounds, runs, conditions } of phases) {
    const turns = runs.map(({ engine, count }) => {
      const series: Series = { workload, step, engine: engine.name, count, samples: [] };
      all.push(series);
      return { series, job: { ...conditions, step, engine, count, dir: join(parent, engine.name) } };
    });
    await inRounds(turns, rounds, async ({ series, job }, round) => {
      const earlier = all.filter((other) => other.workload === workload && other.engine === series.engine);
      if (earlier.some(({ failure }) => failure !== undefined)) return;
      progress(`${workload}, ${step}: round ${round} of ${rounds}, ${series.engine}`);
      if (step !== 'reopen') empty(job.dir);
      try {
        series.samples.push(await runJob(job));
      } catch (error) {
        series.failure = (error as Error).message;
      }
    });
  }
  return all;
}

/** Synced, or the next engine's first sync would pay for the deletion. */
function empty(dir: string): void {
  rmSync(dir, { recursive: true, force: true });
  const file = openSync(makeDirectory(dir), 'r');
  fsyncSync(file);
  closeSync(file);
}

/** `NODE_OPTIONS` could change the heap's size. */
function runJob(job: FootprintJob): Promise<Values> {
  const env = { ...process.env, NODE_OPTIONS: '', MILLRACE_MEMORY: job.engine.budget ?? job.budget ?? 'none' };
  const timeout = TIMEOUT + Math.ceil(job.seconds ?? 0) * 1_000;
  // The Kafka client must live to end its server.
  const killSignal = job.step === 'kafka' ? 'SIGTERM' : 'SIGKILL';
  return runBareChild('peers/footprint/child.js', job, { env, timeout, killSignal, nodeFlags: ['--expose-gc'] });
}
