/** Runs a plan, with a new process for each sample. */
import { execFile } from 'node:child_process';
import { closeSync, fsyncSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { makeDirectory } from '../../options.ts';
import type { PeerValues } from '../child.ts';
import { rotated } from '../../statistics.ts';
import type { FootprintJob, Step } from './child.ts';
import type { Phase } from './plan.ts';
import { programAt } from '../../paths.ts';

const ENTRY: string = programAt('peers/footprint/child.js');
const TIMEOUT = 3 * 60_000;

/** The samples of one engine in one phase. */
export interface Series {
  readonly workload: string;
  readonly step: Step;
  readonly engine: string;
  readonly count: number;
  readonly samples: PeerValues[];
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
    for (let round = 1; round <= rounds; round += 1) {
      progress(`${workload}, ${step}: round ${round} of ${rounds}`);
      for (const { series, job } of rotated(turns, round)) {
        const earlier = all.filter((other) => other.workload === workload && other.engine === series.engine);
        if (earlier.some(({ failure }) => failure !== undefined)) continue;
        if (step !== 'reopen') empty(job.dir);
        try {
          series.samples.push(await runJob(job));
        } catch (error) {
          series.failure = (error as Error).message;
        }
      }
    }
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

/** Not `runChild`, whose IPC channel loads modules into the child. `NODE_OPTIONS` could change the heap's size. */
function runJob(job: FootprintJob): Promise<PeerValues> {
  const env = { ...process.env, NODE_OPTIONS: '', MILLRACE_MEMORY: job.engine.budget ?? job.budget ?? 'none' };
  const timeout = TIMEOUT + Math.ceil(job.seconds ?? 0) * 1_000;
  // The Kafka client must live to end its server.
  const killSignal = job.step === 'kafka' ? 'SIGTERM' : 'SIGKILL';
  const options = { env, timeout, killSignal } as const;
  return new Promise((resolve, reject) => {
    const child = execFile(
      process.execPath,
      ['--expose-gc', ENTRY, JSON.stringify(job)],
      options,
      (error, stdout, stderr) => {
        process.off('exit', kill);
        if (error === null) resolve(JSON.parse(stdout) as PeerValues);
        else if (error.killed === true) reject(new Error(`timed out after ${timeout / 1_000} s`));
        else
          reject(
            new Error(
              /^(FATAL ERROR|\w*Error\w*)\b.*/m.exec(stderr)?.[0] ?? `ended with ${error.signal ?? error.code}`,
            ),
          );
      },
    );
    // Before the scratch directory is removed.
    const kill = (): void => void child.kill(killSignal);
    process.prependOnceListener('exit', kill);
  });
}
