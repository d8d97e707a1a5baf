/** Moments at which power may be lost, for tests of what is made of them. */
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { RingSupply } from '../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { workloadOf } from './campaign.ts';
import { Oracle } from './oracle.ts';
import type { CrashPoint } from './recovery.ts';
import { settle, Worker } from './worker.ts';

/** The steps of the disk in a workload without crashes. */
export async function pointsOf(seed: number): Promise<CrashPoint[]> {
  const { mode, direct, steps, compression, slotBytes } = workloadOf(seed);
  const time = new SimulatedTime();
  const disk = new SimulatedDisk({ direct, now: () => time.now() });
  const worker = new Worker({ disk, time, mode, compression, slotBytes, seed, rings: new RingSupply() }, new Oracle());
  const points: CrashPoint[] = [];
  disk.onStep = () => {
    const { oracle, geometry } = worker;
    points.push({ snapshot: disk.snapshot(), oracle, moment: oracle.now + 1, now: time.now(), geometry });
  };
  await worker.open();
  for (const step of steps) if (step.do !== 'crash') await worker.step(step);
  await settle(time, worker.close());
  worker.environment.dispose();
  return points;
}
