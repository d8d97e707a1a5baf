/** What a collector must know of garbage that may wait for a long time, and so is too much to list in each round. */
import { parseObjectKey } from './object-key.ts';

/** The garbage that a store may delete. */
export interface Deletable {
  /** Objects with lower numbers may be another copy's. It is 0 for the owner. */
  readonly keptBelow: number;
  /** None of it became garbage before this time, so a search need not pass all that is kept. */
  readonly since: number;
}

/** A summary of all objects in the state `deleting`. */
export interface GarbageSurvey extends Deletable {
  /** The least `timeLeft` of what was committed; `Infinity` without any under a deadline. */
  readonly timeLeft: number;
  /** The number of an object that has this `timeLeft`; 0 without any under a deadline. */
  readonly strictest: number;
  /** The milliseconds since the earliest deadline of what was committed: `-Infinity` without one. */
  readonly overdue: number;
  /** Keys of what was never committed, and has waited for the age that was asked for. */
  readonly abandoned: readonly string[];
  /** The size of the rest, and the milliseconds since its earliest deadline: `-Infinity` without one. */
  readonly kept: Readonly<Record<'bytes' | 'overdue', number>>;
}

/** One object or several, with their size in all and the least of their times. */
export interface GarbagePart {
  readonly isKept: boolean;
  /** The key, if it is one deletable object that was never committed. */
  readonly abandoned: string | null;
  readonly bytes: number;
  readonly stateAt: number;
  readonly rewriteBy: number | null;
  readonly timeLeft: number | null;
  /** The number of the one with that `timeLeft`. */
  readonly strictest: number;
}

/** Whether a store that does not own its location must keep the object. */
export function isKept(key: string, keptBelow: number): boolean {
  return (parseObjectKey(key)?.number ?? 0) < keptBelow;
}

/** What is kept, what may be deleted, and then each abandoned object. */
export function summed(parts: readonly GarbagePart[]): [GarbagePart, GarbagePart, ...GarbagePart[]] {
  const sum = (isKept: boolean): GarbagePart => {
    const chosen = parts.filter((part) => part.isKept === isKept && part.abandoned === null);
    const least = (name: 'stateAt' | 'rewriteBy' | 'timeLeft'): number =>
      chosen.reduce((time, part) => Math.min(time, part[name] ?? Infinity), Infinity);
    const bytes = chosen.reduce((total, part) => total + part.bytes, 0);
    const times = { stateAt: least('stateAt'), rewriteBy: least('rewriteBy'), timeLeft: least('timeLeft') };
    const strictest = chosen.find(({ timeLeft }) => timeLeft === times.timeLeft && timeLeft < Infinity)?.strictest ?? 0;
    return { isKept, abandoned: null, bytes, ...times, strictest };
  };
  return [sum(true), sum(false), ...parts.filter(({ abandoned }) => abandoned !== null)];
}

export function surveyOf(parts: readonly GarbagePart[], now: number, age: number, keptBelow: number): GarbageSurvey {
  const [kept, committed, ...others] = summed(parts);
  return {
    keptBelow,
    since: keptBelow === 0 ? 0 : others.reduce((time, { stateAt }) => Math.min(time, stateAt), committed.stateAt),
    timeLeft: Math.max(0, committed.timeLeft ?? Infinity),
    strictest: committed.strictest,
    overdue: now - (committed.rewriteBy ?? Infinity),
    abandoned: others.flatMap(({ abandoned, stateAt }) => (now - stateAt >= age ? (abandoned ?? []) : [])),
    kept: { bytes: kept.bytes, overdue: now - (kept.rewriteBy ?? Infinity) },
  };
}
