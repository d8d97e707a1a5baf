/** What deletion deadlines ask of an object, as it is described and as it is stored. */

/** The part of an object's description that deletion deadlines decide. */
export interface ObjectDeadline {
  /** Coordinator time by which a deletion deadline wants dead bytes of this object gone. */
  readonly rewriteBy: number | undefined;
  /**
   * It has no `rewriteBy`, but is older than some stream's deadline. What it holds of deleted streams is erased at
   * once, because it may be of that stream.
   */
  readonly predatesDeadline?: true;
}

/** Stands for `predatesDeadline` in a stored `rewriteBy`: the last valid date, so that any real one replaces it. */
export const PREDATES_DEADLINE: number = 8_640_000_000_000_000;

export function describeDeadline(stored: number | undefined): ObjectDeadline {
  // A correction of the clock moves it a little, like every stored time.
  const isMark = stored !== undefined && stored > PREDATES_DEADLINE / 2;
  return isMark ? { rewriteBy: undefined, predatesDeadline: true } : { rewriteBy: stored };
}

/** Whether the records that the object holds of deleted streams may be under a deadline. */
export function mayBeDue({ rewriteBy, predatesDeadline }: ObjectDeadline): boolean {
  return rewriteBy !== undefined || predatesDeadline === true;
}
