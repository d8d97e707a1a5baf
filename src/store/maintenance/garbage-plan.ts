/** Which garbage goes before the default grace has passed. Pure. */
import type { ObjectDescription } from '../../coordinator/coordinator.ts';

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

/** The time that a deadline left the object when it became garbage. It outlives the stream that set it. */
export function timeLeft({ rewriteBy = Infinity, laterDeadline, stateAt }: GarbageObject): number {
  return laterDeadline ?? Math.max(0, rewriteBy - stateAt);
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
