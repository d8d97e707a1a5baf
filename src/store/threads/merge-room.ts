/** Under a memory budget, the background jobs of all stores take turns in the part that it has for them. */
import { Semaphore } from '../../base/semaphore.ts';
import { systemTimers, type Timers } from '../../base/timers.ts';
import type { RewriteJob } from '../../compaction/rewrite/rewrite-job.ts';

/** Milliseconds until a job starts all the same: those ahead may wait for a bucket. */
const PATIENCE = 60_000;
/** Milliseconds between looks at a waiting job's cancellation flag. */
const LOOK_INTERVAL = 50;

/** By size, of which a process has one unless its budget is changed. */
const rooms = new Map<number, Semaphore>();

/** Runs the job when there is room. One that is cancelled meanwhile runs at once, and so ends as cancelled jobs do. */
export async function inMergeRoom<T>(
  job: Pick<RewriteJob, 'memoryBytes' | 'cancel' | 'mayWait'>,
  roomBytes: number,
  run: () => Promise<T>,
  timers: Timers = systemTimers,
): Promise<T> {
  if (roomBytes === Infinity) return run();
  const room = rooms.getOrInsertComputed(roomBytes, () => new Semaphore(roomBytes));
  const impatience = new AbortController();
  if (job.mayWait !== true) impatience.abort();
  const ends = [
    timers.hold(),
    timers.after(PATIENCE, () => impatience.abort()),
    timers.every(LOOK_INTERVAL, () => Atomics.load(new Int32Array(job.cancel), 0) === 0 || impatience.abort()),
  ];
  if (!(await room.acquire(job.memoryBytes, impatience.signal))) room.charge(job.memoryBytes);
  for (const end of ends) end();
  return run().finally(() => room.release(job.memoryBytes));
}
