/** CPU time and wall time of other processes, from Linux's /proc. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** Seconds. */
export interface Cost {
  readonly cpu: number;
  readonly wall: number;
  /** The peak RSS, and the size of the file that was written, in bytes. */
  readonly peak?: number;
  readonly size?: number;
}

const TICKS_PER_SECOND = 100;
/** The first of the two columns for user and system time, counted from the state. */
const [OWN, CHILDREN] = [11, 13];
const IDLE_MILLISECONDS = 150;

function secondsOf(pid: number, column: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
  const columns = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(columns[column]) + Number(columns[column + 1])) / TICKS_PER_SECOND;
}

/** Of a whole command, with its start and all of its threads. Throws if it fails. */
export function commandCost(command: string, args: readonly string[]): Cost & { readonly output: string } {
  const [before, start] = [secondsOf(process.pid, CHILDREN), performance.now()];
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`${command} ${args.join(' ')} failed: ${error?.message ?? stderr}`);
  return { cpu: secondsOf(process.pid, CHILDREN) - before, wall: (performance.now() - start) / 1_000, output: stdout };
}

/** What a server spends on `work`, and afterwards until it is idle. */
export async function serverCost(pid: number, work: () => unknown): Promise<Cost> {
  const [before, start] = [secondsOf(pid, OWN), performance.now()];
  await work();
  const wall = (performance.now() - start) / 1_000;
  for (let last = -1; last !== secondsOf(pid, OWN);) {
    last = secondsOf(pid, OWN);
    await sleep(IDLE_MILLISECONDS);
  }
  return { cpu: secondsOf(pid, OWN) - before, wall };
}
