/** The types and helpers that describe one call of a publisher: its ids, its records and its outcome. */
import { flat } from '../base/write-text.ts';
import type { GroupSplit } from '../append/durability.ts';
import type { RefusedIds } from './refused-ids.ts';
import { StagedRecords } from '../append/staged-records.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { type KeyField, keyIn } from '../record/header-format.ts';
import { isBareValue, isBytes, type RecordInput, type RecordValue } from '../record/record-input.ts';
import { copyRecord, snapshotBytes } from '../record/record-snapshot.ts';
import type { Duplicate } from '../tracking/stream-references.ts';

/** The highest id that an append has handed to the lane, with a promise of its record's offset. */
export interface PendingId {
  readonly publishingId: number;
  readonly offset: Promise<number>;
  /** Numbers a publisher's `PendingId` objects in the order of their creation. */
  readonly serial: number;
  isDurable: boolean;
  /**
   * Takes the call's records out of the lane's queue if its caller has given up, and returns whether it did. It is
   * absent once the records can no longer be withdrawn.
   */
  withdraw?: (() => boolean) | undefined;
}

/** The records of a call. If they are staged, their ids rise, so any duplicates come first. */
export type CallRecords = readonly RecordInput[] | StagedRecords;

/** A call whose fresh records were handed to the lane. */
export interface Outcome {
  readonly ids: readonly number[];
  /** Whether each record is fresh. The list is left empty if the records are staged and all fresh. */
  readonly isFresh: readonly boolean[];
  /** Resolves once the records are durable, with the offset of the first fresh one, or with 0 if none is fresh. */
  readonly durable: Promise<number>;
  readonly splits: readonly GroupSplit[];
  /** Resolves with the offset of a duplicate's original, if that is known. */
  readonly originalOf: (publishingId: number) => Promise<number | undefined>;
}

/** One call, whose ids and records have been read from the user's arguments, which are not read again. */
export interface Call<Answer> {
  readonly ids: readonly number[];
  readonly records: CallRecords;
  readonly answer: (outcome: Outcome) => Promise<Answer>;
  /** Whether the call is refused if the lane's queue is full. */
  readonly bounded: boolean;
  /** Fires when the caller has given up. */
  readonly signal?: AbortSignal | undefined;
}

/** The part of the store's `CallOrder` that publishers need. It queues calls while their stream is blocked. */
export interface StreamOrder {
  readonly bytes: number;
  isBlocked(stream: object): boolean;
  run<T>(streams: readonly object[], call: () => Promise<T>, kept?: { keptBytes: number }): Promise<T>;
}

export function copyOf(records: CallRecords): CallRecords {
  return records instanceof StagedRecords ? records.kept() : records.map(copyRecord);
}

/** The call without its duplicates. */
export function freshOf<Answer>(call: Call<Answer>, isFresh: readonly boolean[]): Call<Answer> {
  if (!isFresh.includes(false)) return call;
  const { records } = call;
  const ids = call.ids.filter((_, index) => isFresh[index]);
  if (records instanceof StagedRecords) return { ...call, ids, records: records.kept(records.length - ids.length) };
  return { ...call, ids, records: records.filter((_, index) => isFresh[index]) };
}

/** Copies of the call's records with ids up to `last`. */
export function duplicatesOf(
  { ids, records }: Call<unknown>,
  last: number,
  refusals: RefusedIds | undefined,
): Duplicate[] {
  const list = records instanceof StagedRecords ? [...records.toBatch()] : records;
  return ids.flatMap((publishingId, index) => {
    if (publishingId > last) return [];
    const [key, value] = contentOf(list[index] ?? null);
    return {
      publishingId,
      key: copied(key),
      value: copied(value),
      isRefuted: refusals?.isContested(publishingId) === true,
      isDoubted: refusals?.isUnknown(publishingId) === true,
    };
  });
}

function contentOf(snapshot: RecordInput): readonly [key: RecordValue, value: RecordValue] {
  return isBareValue(snapshot) ? [null, snapshot] : [keyIn(snapshot.key as KeyField), snapshot.value];
}

/** Copies a key or a value. The lane never validates a duplicate, so `content` may be of any type. */
function copied(content: unknown): Buffer<ArrayBuffer> | null {
  if (typeof content === 'string') return Buffer.from(flat(content));
  return isBytes(content) ? Buffer.from(content.length > 0 ? content : []) : null;
}

export function bytesOf(records: CallRecords): number {
  if (records instanceof StagedRecords) return records.bytes;
  return records.reduce<number>((sum, record) => sum + snapshotBytes(record), 0);
}

export function checkPublishingId(publishingId: unknown): asserts publishingId is number {
  if (!isPublishingId(publishingId)) throw invalidPublishingId(publishingId);
}

export function isPublishingId(publishingId: unknown): boolean {
  return Number.isSafeInteger(publishingId) && (publishingId as number) >= 0;
}

export function invalidPublishingId(publishingId: unknown): Error {
  return invalid(`publishingId must be an integer from 0 to ${Number.MAX_SAFE_INTEGER}, not ${shown(publishingId)}`);
}
