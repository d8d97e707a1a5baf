/** What becomes of a batch. */
import type { GroupSplit } from '../../../internal.ts';

export interface Appended {
  /** `undefined` unless the records are known to have consecutive offsets from there. */
  readonly baseOffset: number | undefined;
  /** -1 unless the broker set the timestamps, and knows to what. */
  readonly logAppendTime: number;
}

/** A batch that has its place in the order of its partition. */
export interface Queued {
  readonly durable: Promise<Appended>;
}

/** On a shared store, another process's records can come between the parts of a large batch. */
export function baseOffsetOf(firstOffset: number | undefined, splits: readonly GroupSplit[]): number | undefined {
  return splits.every(({ index, offset }) => offset - index === firstOffset) ? firstOffset : undefined;
}
