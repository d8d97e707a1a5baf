/** Pure functions that decide which garbage is deleted before its grace period ends. */
import { CLEANER_INTERVAL, type Grace, shortGrace } from '../../compaction/view/grace.ts';
import type { ObjectDescription } from '../../coordinator/coordinator.ts';
import { timeLeft } from '../../coordinator/object-deadline.ts';

/**
 * A deletion deadline that shortens the grace period limits it to this share of the deadline. The pause between two
 * rounds has the same limit, though it is never below 100 ms.
 */
export const DEADLINE_SHARE: number = 1 / 4;

export type GarbageObject = Pick<
  ObjectDescription,
  'key' | 'bytes' | 'stateAt' | 'rewriteBy' | 'laterDeadline' | 'jobId'
>;

export interface GarbageLimits {
  /** The coordinator's time. */
  readonly now: number;
  /** How many bytes of garbage may wait for their grace period. */
  readonly allowanceBytes: number;
  /** The shortest deletion deadline of any stream; `Infinity` without one. */
  readonly deadline: number;
  /**
   * Whether garbage under a deletion deadline is deleted without any grace period. While any stream has a deadline,
   * that is all garbage.
   */
  readonly hurried: boolean;
}

/** Returns the objects to delete early, for a deadline or to get within `allowanceBytes`, oldest first. */
export function earlyGarbage(garbage: readonly GarbageObject[], limits: GarbageLimits): GarbageObject[] {
  const { now, allowanceBytes, hurried } = limits;
  let waitingBytes = garbage.reduce((sum, { bytes }) => sum + bytes, 0);
  const early: GarbageObject[] = [];
  for (const object of garbage.toSorted((left, right) => left.stateAt - right.stateAt)) {
    const grace = Math.min(limits.deadline, timeLeft(object)) * DEADLINE_SHARE;
    const isDue = hurried ? grace < Infinity : now - object.stateAt >= grace;
    // An object with a `jobId` is still an input of a compaction job, which would fail without it. Only a deadline or
    // an allowance of zero, as on a full disk, justifies deleting it early.
    const isExcess = allowanceBytes === 0 || (waitingBytes > allowanceBytes && object.jobId === undefined);
    if (!isDue && !isExcess) continue;
    early.push(object);
    waitingBytes -= object.bytes;
  }
  return early;
}

/**
 * Returns the grace period, shortened as far as deletion deadlines require. It serves the stores whose garbage is never
 * deleted early to save space: shared ones, and those whose user has set the grace period. `deadline` is the shortest
 * deadline of any stream. `least` is the least time that any object had left until its deadline when it became garbage.
 * With `hurried`, a grace period that has to be shortened becomes 0.
 *
 * The result applies to all garbage, because older objects may hold copies of the records that must be erased. Little
 * is lost by that: a long grace period keeps a dump of PostgreSQL restorable, and once one object that the dump refers
 * to is gone, keeping the others is useless.
 */
export function shortenedGrace(grace: Grace, deadline: number, least: number, hurried: boolean): number {
  if (deadline >= grace.leastDeadline && least >= grace.length + CLEANER_INTERVAL) return grace.length;
  const share = Math.floor(Math.min(deadline, least) * DEADLINE_SHARE);
  return hurried ? 0 : Math.min(shortGrace(grace.length), share);
}
