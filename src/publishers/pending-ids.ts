/** Hands a publisher's new records to the lane, and follows their ids until they are durable, failed or withdrawn. */
import { type GroupSplit, offsetAt } from '../append/durability.ts';
import type { PublisherTag } from '../append/frame-appender.ts';
import type { Lane } from '../append/lane.ts';
import { type GroupInput, groupOf, groupRoom, type PublishedBatch, type Publishing } from '../append/record-group.ts';
import type { RefusalOwner, RefusedIds } from './refused-ids.ts';
import type { AckWatcher, SharedAck } from '../append/shared-ack.ts';
import { onAbort } from '../base/abort-listeners.ts';
import { flat } from '../base/write-text.ts';
import type { LastPublished } from '../coordinator/coordinator.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { AppendKey } from '../record/text-key.ts';
import type { RecordValue } from '../record/record-input.ts';
import type { Published } from './publisher-answers.ts';
import type { Call, PendingId } from './publisher-call.ts';
import type { PublisherReferences } from '../tracking/stream-references.ts';

export interface PendingIdsOwner {
  readonly reference: string;
  refused(ids: readonly number[], error: unknown): void;
  now(): number;
}

/** The offset of the id, if it is the last id. Without a WAL, a last id that this process has set has none. */
export function offsetIfLast(
  lastPublished: LastPublished | undefined,
  publishingId: number | undefined,
): number | undefined {
  if (lastPublished === undefined || lastPublished.publishingId !== publishingId) return undefined;
  return Number.isNaN(lastPublished.offset) ? undefined : lastPublished.offset;
}

/** Consecutive single appends that share an acknowledgement. */
class SharedPendingId implements PendingId, AckWatcher {
  publishingId: number;
  readonly serial: number;
  isDurable: boolean = false;
  /** Of its `SharedAck`, which it must not keep alive: that refers to other streams. */
  readonly shift: Promise<number>;
  readonly #firstOffset: number;
  readonly #splits: readonly GroupSplit[];
  readonly #owner: PendingIds;
  readonly #last: number;
  #laneOffset: number;
  #earlierIds: number[] | undefined;

  constructor(owner: PendingIds, serial: number, last: number, ack: SharedAck, laneOffset: number) {
    this.publishingId = owner.publishingId;
    this.serial = serial;
    this.shift = ack.shift;
    this.#firstOffset = ack.firstOffset;
    this.#splits = ack.splits;
    this.#owner = owner;
    this.#last = last;
    this.#laneOffset = laneOffset;
  }

  get offset(): Promise<number> {
    const first = this.#firstOffset;
    return this.shift.then((shift) => offsetAt(this.#laneOffset - first, first + shift, this.#splits));
  }

  originalAt(laneOffset: number): number | undefined {
    if (laneOffset > this.#laneOffset) return undefined;
    const id =
      laneOffset === this.#laneOffset ? this.publishingId : this.#earlierIds?.at(laneOffset - this.#laneOffset);
    return offsetIfLast(this.#owner.lastPublished, id);
  }

  add(publishingId: number, laneOffset: number): void {
    (this.#earlierIds ??= []).push(this.publishingId);
    this.publishingId = publishingId;
    this.#laneOffset = laneOffset;
  }

  stored(): void {
    this.#owner.stored(this);
  }

  failed(error: unknown): void {
    this.#owner.failed(this, this.#last, [...(this.#earlierIds ?? []), this.publishingId], error);
  }
}

/**
 * In all methods, `last` is the publisher's last id before the call, or -1. It is its own tag, because among many
 * publishers each further object that an append touches is a cache miss.
 */
export class PendingIds implements Publishing, PublisherTag {
  readonly reference: Uint8Array;
  publishingId: number = 0;
  sharesFrame: boolean = false;
  /** A commit failed, and the ids appended after it are still in flight. */
  isInDoubt: boolean = false;
  /** The lane failed with records in flight: the last id known here may not be stored. */
  failure: MillraceError | undefined;
  readonly #publisher: PendingIdsOwner;
  readonly #stream: RefusalOwner;
  /** As of the latest pending id: records are still placed, and may fail, once the stream refuses to hand these out. */
  #references: PublisherReferences | undefined;
  #lane: Lane | undefined;
  #latest: PendingId | undefined;
  /** The latest pending id, while more records may join it. */
  #open: SharedPendingId | undefined;
  #serial: number = 0;
  /** Pending ids up to this serial came before a truncation. */
  #forgottenUpTo: number = 0;

  constructor(publisher: PendingIdsOwner, stream: RefusalOwner) {
    // A slice of Node's buffer pool would keep all of the pool.
    this.reference = new Uint8Array(Buffer.from(flat(publisher.reference)));
    this.#publisher = publisher;
    this.#stream = stream;
  }

  get tag(): PublisherTag {
    return this;
  }

  get lastPublished(): LastPublished | undefined {
    return this.#references?.publisher(this.#publisher.reference);
  }

  placed(publishingId: number, offset: number, records?: number): void {
    this.#references?.published(this.#publisher.reference, publishingId, offset, records);
  }

  /** The highest pending id. It takes no more records once it was handed out. */
  latest(): PendingId | undefined {
    this.#close();
    return this.#latest;
  }

  /** Whether single appends are in flight: no other thread can have had the stream since, so `lastId` is the last. */
  get isInFlight(): boolean {
    return this.#open?.isDurable === false;
  }

  get references(): PublisherReferences | undefined {
    return this.#references;
  }

  get lastId(): number | undefined {
    return this.#latest?.publishingId;
  }

  get refusals(): RefusedIds | undefined {
    return this.#stream.refusals?.get(this.#publisher.reference);
  }

  /** Appends one record, without the lists of a call. Throws before any id is pending. */
  appendOne(
    lane: Lane,
    references: PublisherReferences,
    last: number,
    publishingId: number,
    value: RecordValue,
    key: AppendKey,
    timestamp: number | undefined,
  ): Promise<Published> {
    this.#references = references;
    this.#lane = lane;
    this.publishingId = publishingId;
    const offset = this.#stream.nextOffset;
    const ack = lane.publish(this.#stream, value, key, timestamp, this);
    this.refusals?.accepted(last, [publishingId]);
    if (this.#open?.shift === ack.shift) this.#open.add(publishingId, offset);
    else {
      this.#latest = this.#open = new SharedPendingId(this, (this.#serial += 1), last, ack, offset);
      ack.watch(this.#open);
    }
    return ack.add(offset);
  }

  /** Resolves with the first offset. Throws before any id is pending: a refused record can be sent again. */
  appendCall(
    lane: Lane,
    references: PublisherReferences,
    last: number,
    { ids, records, bounded, signal }: Call<unknown>,
    splits: GroupSplit[],
  ): Promise<number> {
    this.#references = references;
    this.#lane = lane;
    this.#close();
    const withdrawal = signal && new AbortController();
    let isPlaced = false;
    const batch: PublishedBatch = {
      tag: this,
      publishingIds: ids,
      bounded,
      placed: (publishingId, offset, records) => {
        isPlaced = true;
        this.placed(publishingId, offset, records);
      },
    };
    const firstOffset = lane.appendMany(this.#stream, records, batch, splits, withdrawal?.signal);
    this.refusals?.accepted(last, ids);
    const offset: Promise<number> = firstOffset.then(
      (first) => {
        this.stored(pendingId);
        return offsetAt(ids.length - 1, first, splits);
      },
      (error: unknown) => {
        if (withdrawal?.signal.aborted !== true) this.failed(pendingId, last, ids, error);
        throw error;
      },
    );
    offset.catch(() => undefined);
    const previous = signal && this.#latest;
    const pendingId: PendingId = {
      publishingId: ids.at(-1) as number,
      offset,
      serial: (this.#serial += 1),
      isDurable: false,
    };
    this.#latest = pendingId;
    if (signal === undefined || isPlaced) return firstOffset;
    this.#withdrawOn(signal, pendingId, () => {
      if (isPlaced || !signal.aborted) return false;
      withdrawal?.abort(signal.reason);
      this.#restore(previous);
      this.refusals?.rewind(last);
      const error = new MillraceError('ERR_MILLRACE_QUEUE_FULL', 'its sender gave up while the ring was full');
      this.#publisher.refused(ids, error);
      return true;
    });
    return firstOffset;
  }

  isAtomic({ maxRecordBytes, producer: { geometry }, clock, feeds }: Lane, records: GroupInput): boolean {
    const room = groupRoom(groupOf(records, undefined), this, { maxRecordBytes, geometry }, clock.now());
    return room.isAtomic && feeds.keepsWhole(this.#stream, room.bytes);
  }

  /** Returns what forgets the ids that are pending so far. */
  toForget(): () => void {
    this.#close();
    const serial = this.#serial;
    return () => {
      this.#forgottenUpTo = serial;
      this.#restore(this.#latest);
    };
  }

  #close(): void {
    this.#open = undefined;
  }

  stored(pendingId: PendingId): void {
    pendingId.isDurable = true;
    const { refusals } = this;
    if (refusals?.isAwaiting === true) refusals.answered(this.#publisher.now());
  }

  failed(pendingId: PendingId, last: number, ids: readonly number[], error: unknown): void {
    this.#close();
    this.#publisher.refused(ids, error);
    this.failure = this.#lane?.failure;
    this.refusals?.rewind(last);
    this.isInDoubt = this.#latest !== pendingId;
    if (this.#latest === pendingId) {
      this.#latest = undefined;
      this.refusals?.contest(this.#references?.conflict?.(this.#publisher.reference) ?? []);
      this.#references?.forget(this.#publisher.reference);
    }
  }

  #restore(pendingId: PendingId | undefined): void {
    this.#latest = pendingId !== undefined && pendingId.serial > this.#forgottenUpTo ? pendingId : undefined;
  }

  #withdrawOn(signal: AbortSignal, pendingId: PendingId, withdraw: () => boolean): void {
    pendingId.withdraw = withdraw;
    const forget = onAbort(signal, () => this.#withdrawAbandoned());
    const settled = (): void => {
      pendingId.withdraw = undefined;
      forget();
    };
    pendingId.offset.then(settled, settled);
    if (signal.aborted) this.#withdrawAbandoned();
  }

  /** Newest first, so that no id overtakes a withdrawn one. */
  #withdrawAbandoned(): void {
    let goesOn = true;
    while (goesOn) goesOn = !this.isInDoubt && this.#latest?.withdraw?.() === true;
  }
}
