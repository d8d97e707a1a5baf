/** Other programs on the machine. They slow an engine with several threads more than one that blocks. */
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerWorkloadResult } from './results.ts';

/** Of the time of all cores. */
export const BUSY_MAX = 0.2;
const PAUSE = 200;

/** Pauses, and returns the share of all cores that was in use meanwhile. It is 0 where the system does not tell. */
export async function busyShare(): Promise<number> {
  const before = cpuTimes();
  await sleep(PAUSE);
  const after = cpuTimes();
  return (after.busy - before.busy) / (after.busy + after.idle - before.busy - before.idle) || 0;
}

function cpuTimes(): { busy: number; idle: number } {
  const sum = { busy: 0, idle: 0 };
  for (const { times } of cpus()) {
    sum.busy += times.user + times.nice + times.sys + times.irq;
    sum.idle += times.idle;
  }
  return sum;
}

/** Warns if a tenth of the pauses were busy. A stray one may only show the previous engine's writeback. */
export function busyWarnings(workloads: readonly PeerWorkloadResult[]): string[] {
  const shares = workloads.flatMap(({ rows }) => rows.flatMap(({ busy = [] }) => busy));
  const count = shares.filter((share) => share > BUSY_MAX).length;
  if (count === 0 || count < shares.length / 10) return [];
  return [
    `BUSY MACHINE: other programs used over ${BUSY_MAX * 100}% of the cores before ${count} of ${shares.length} ` +
      'samples, which distorts the ratios. Stop them, and run it again.',
  ];
}
