/** Which garbage goes before its grace has passed. Pure. */
import { CLEANER_INTERVAL, type Grace, shortGrace } from '../../compaction/view/grace.ts';
import type { ObjectDescription } from '../../coordinator/coordinator.ts';
import { timeLeft } from '../../coordinator/object-deadline.ts';

/** The grace, and the pause between two rounds, each take at most this share of a deletion deadline. */
export const DEADLINE_SHARE: number = 1 / 4;

export type GarbageObject = Pick<
  ObjectDescription,
  'key' | 'bytes' | 'stateAt' | 'rewriteBy' | 'laterDeadline' | 'jobId'
>;

export interface GarbageLimits {
  /** Coordinator time. */
  readonly now: number;
  /** Bytes of garbage that may wait. */
  readonly allowanceBytes: number;
  /** The shortest deletion deadline of any stream; `Infinity` without one. */
  readonly deadline: number;
  /** Garbage under a deadline gets no grace at all. */
  readonly hurried: boolean;
}

/** Oldest first. */
export function earlyGarbage(garbage: readonly GarbageObject[], limits: GarbageLimits): GarbageObject[] {
  const { now, allowanceBytes, hurried } = limits;
  let waitingBytes = garbage.reduce((sum, { bytes }) => sum + bytes, 0);
  const early: GarbageObject[] = [];
  for (const object of garbage.toSorted((left, right) => left.stateAt - right.stateAt)) {
    const grace = Math.min(limits.deadline, timeLeft(object)) * DEADLINE_SHARE;
    const isDue = hurried ? grace < Infinity : now - object.stateAt >= grace;
    // A job would fail without its input: only a deadline or a full disk is worth that.
    const isExcess = allowanceBytes === 0 || (waitingBytes > allowanceBytes && object.jobId === undefined);
    if (!isDue && !isExcess) continue;
    early.push(object);
    waitingBytes -= object.bytes;
  }
  return early;
}

/**
 * What deadlines leave of the grace of a shared store, or of one that was given.
 * `least` is the least `timeLeft` of its garbage. The result is for all objects: older ones may hold copies of the
 * same records, and a dump that lacks one object needs none of the others.
 */
export function shortenedGrace(grace: Grace, deadline: number, least: number, hurried: boolean): number {
  if (deadline >= grace.leastDeadline && least >= grace.length + CLEANER_INTERVAL) return grace.length;
  const share = Math.floor(Math.min(deadline, least) * DEADLINE_SHARE);
  return hurried ? 0 : Math.min(shortGrace(grace.length), share);
}
