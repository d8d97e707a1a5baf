/** What deletion deadlines ask of an object, as it is described and as it is stored. */

/** The part of an object's description that deletion deadlines decide. */
export interface ObjectDeadline {
  /** Coordinator time by which a deletion deadline wants dead bytes of this object gone. */
  readonly rewriteBy: number | undefined;
  /**
   * Of an object without `rewriteBy`: the shortest deadline, in milliseconds, that an existing stream was given after
   * the object was written. What it holds of deleted streams is erased at once, because it may be of that stream.
   */
  readonly laterDeadline?: number;
}

/** A deleted stream's records leave a dated object sooner than this anyway, with the default grace. */
export const SHORT_DEADLINE: number = 13 * 60_000;

export const DEADLINE_FLAG_BASE: number = 8e15;
/** A stored `rewriteBy` above this is a flag. */
export const DEADLINE_FLAGS_FROM: number = DEADLINE_FLAG_BASE / 2;
const LAST_DATE: number = 8.64e15;

/** A `laterDeadline` as a stored `rewriteBy`: a valid date, but far beyond any real one. */
export function deadlineFlagOf(deadline: number): number {
  return Math.min(DEADLINE_FLAG_BASE + deadline, LAST_DATE);
}

/** The stored `rewriteBy` for bytes that died at a time. A deadline may be as long as the largest safe integer. */
export function dateOf(diedAt: number, deadline: number): number {
  return Math.min(diedAt + deadline, LAST_DATE);
}

export function describeDeadline(stored: number | undefined): ObjectDeadline {
  // A correction of the clock lowers a flag like every stored time, which only shortens the object's grace.
  const isFlag = stored !== undefined && stored > DEADLINE_FLAGS_FROM;
  return isFlag
    ? { rewriteBy: undefined, laterDeadline: Math.max(0, stored - DEADLINE_FLAG_BASE) }
    : { rewriteBy: stored };
}

/** The stored `rewriteBy` that satisfies both. Only one fits, so beside a date a short flag counts from `now`. */
export function stricter(stored: number | undefined, wanted: number, now: number): number {
  if (stored === undefined) return wanted;
  const least = Math.min(stored, wanted);
  const { laterDeadline = Infinity } = describeDeadline(Math.max(stored, wanted));
  return least > DEADLINE_FLAGS_FROM || laterDeadline > SHORT_DEADLINE ? least : Math.min(least, now + laterDeadline);
}

/** Whether the records that the object holds of deleted streams may be under a deadline. */
export function mayBeDue({ rewriteBy, laterDeadline }: ObjectDeadline): boolean {
  return (rewriteBy ?? laterDeadline) !== undefined;
}

/** The time that a deadline left the object when it became garbage. It outlives the stream that set it. */
export function timeLeft({
  rewriteBy = Infinity,
  laterDeadline,
  stateAt,
}: ObjectDeadline & { readonly stateAt: number }): number {
  return laterDeadline ?? Math.max(0, rewriteBy - stateAt);
}
