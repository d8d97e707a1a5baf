/**
 * Deletes what a process leaves behind when it is killed in the middle of a write: unfinished objects, which are
 * temporary files or parts of uploads, and objects that were written but never committed.
 */
import type { SteadyTime } from '../../base/clock.ts';
import { COORDINATOR_TIMES_DEFAULT, type Coordinator } from '../../coordinator/coordinator.ts';
import { isMillraceError, type MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStore } from '../../object/object-store.ts';

/** A write must end before the reservation of its key expires. That time is doubled to allow for clocks that differ. */
const UNFINISHED_AGE: number = 2 * COORDINATOR_TIMES_DEFAULT.reservationTtl;
const SWEEP_REFUSALS = ['ERR_MILLRACE_UNSUPPORTED', 'ERR_MILLRACE_REFUSED', 'ERR_MILLRACE_NOT_OWNER'] as const;

/**
 * Whether the error says that the store cannot sweep, which is not a failure. Some servers cannot list unfinished
 * uploads. Users need not grant the permission to list them, because S3 grants it only for a whole bucket, and not for
 * the store's prefix. A store that does not own the location of its objects may be refused too.
 */
export function isSweepRefused(error: unknown): error is MillraceError {
  return SWEEP_REFUSALS.some((code) => isMillraceError(error, code));
}

/**
 * A temporary file that was last written before the returned time is abandoned, and so is an upload that began before
 * it. The earlier of the coordinator's time and this process's decides, so that a jump of one clock cannot make a write
 * in progress look abandoned.
 */
export function unfinishedBefore(coordinatorTime: number, time: SteadyTime): number {
  return Math.min(coordinatorTime, time.now()) - UNFINISHED_AGE;
}

/**
 * Runs when a store that is not shared opens for writing, and deletes the objects that the previous writer reserved and
 * never committed. That process has ended, and no reader ever saw them. With `sweeps`, its unfinished objects are
 * deleted too, whatever their age. That applies only to unfinished objects whose keys the coordinator knows, because
 * another store may be writing to the same location.
 */
export async function removeUnfinished(coordinator: Coordinator, objects: ObjectStore, sweeps = false): Promise<void> {
  const isOwn = async (key: string): Promise<boolean> => (await coordinator.classifyKeys([key]))[0] !== 'unknown';
  await Promise.all([
    removeReserved(coordinator, objects),
    sweeps && objects.removeUnfinished(0, false, isOwn).catch(() => 0),
  ]);
}

async function removeReserved(coordinator: Coordinator, objects: ObjectStore): Promise<void> {
  const reserved = await coordinator.listObjects({ state: 'reserved' });
  if (reserved.length === 0) return;
  const keys = reserved.map(({ key }) => key);
  // The reservations are aborted concurrently, so that they share one sync of the manifest.
  await Promise.all(keys.map((key) => coordinator.abortObject(key)));
  // Opening does not wait out an outage of the object store. Housekeeping later deletes whatever is left.
  const gone = await objects.delete(keys).catch(() => []);
  await coordinator.confirmDeleted(gone);
}
