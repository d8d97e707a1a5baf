/** One call of a publisher, and the ids that it claims. */
import type { GroupSplit } from '../append/durability.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import type { RecordInput } from '../record/record-input.ts';
import { snapshotBytes } from '../record/record-snapshot.ts';

/** The highest id handed to the lane, and where its record goes. */
export interface Claim {
  readonly publishingId: number;
  readonly offset: Promise<number>;
  /** Counts the publisher's claims. */
  readonly serial: number;
  isDurable: boolean;
  /** Takes its records out of the lane's queue if their caller has given up. Absent once they must stay. */
  withdraw?: (() => boolean) | undefined;
}

/** One call, read once. */
export interface Call {
  readonly ids: readonly number[];
  readonly records: readonly RecordInput[];
  /** Whether a full queue refuses it. */
  readonly bounded: boolean;
  /** Fires when the caller has given up. */
  readonly signal?: AbortSignal | undefined;
}

/** Of the store's `CallOrder`, what publishers need. */
export interface StreamOrder {
  readonly bytes: number;
  isHeld(stream: object): boolean;
  run<T>(streams: readonly object[], call: () => Promise<T>, kept?: { records: readonly RecordInput[] }): Promise<T>;
}

export function offsetAt(index: number, firstOffset: number, splits: readonly GroupSplit[]): number {
  const split = splits.findLast((each) => each.index <= index);
  return split === undefined ? firstOffset + index : split.offset + index - split.index;
}

export function bytesOf(records: readonly RecordInput[]): number {
  return records.reduce<number>((sum, record) => sum + snapshotBytes(record), 0);
}

export function checkPublishingId(publishingId: unknown): asserts publishingId is number {
  if (Number.isSafeInteger(publishingId) && (publishingId as number) >= 0) return;
  throw invalid(`publishingId must be an integer from 0 to ${Number.MAX_SAFE_INTEGER}, not ${shown(publishingId)}`);
}
