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

/**
 * Returns the offset of the id's record if it is the publisher's last id. Without a WAL, the offset of a record that
 * this process has just appended is not known yet (`NaN`), and the result is `undefined`.
 */
export function offsetIfLast(
  lastPublished: LastPublished | undefined,
  publishingId: number | undefined,
): number | undefined {
  if (lastPublished === undefined || lastPublished.publishingId !== publishingId) return undefined;
  return Number.isNaN(lastPublished.offset) ? undefined : lastPublished.offset;
}

/**
 * The pending ids of consecutive single appends that become durable in the same write, and so succeed or fail together.
 * The lane reports their outcome through one `SharedAck`.
 */
class SharedPendingId implements PendingId, AckWatcher {
  publishingId: number;
  readonly serial: number;
  isDurable: boolean = false;
  /**
   * Resolves with what to add to a record's *lane offset*, the stream's next offset at the time of its call, to get the
   * offset at which it was stored. Only this promise of the `SharedAck` is kept, because the whole object also refers
   * to appends to other streams, and would keep those streams from being garbage collected.
   */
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
 * In all methods, `last` is the publisher's last id before the call, or -1. This object also serves as the tag that the
 * lane writes into frames. With many publishers, a separate tag object would cost each append a cache miss.
 */
export class PendingIds implements Publishing, PublisherTag {
  readonly reference: Uint8Array;
  publishingId: number = 0;
  sharesFrame: boolean = false;
  /**
   * Set when an append has failed while later ones are still in flight. New calls wait for the outcome of those later
   * appends, which decides the last id.
   */
  isInDoubt: boolean = false;
  /** The lane's error, if it failed with records in flight. The last id known here may then not be stored. */
  failure: MillraceError | undefined;
  readonly #publisher: PendingIdsOwner;
  readonly #stream: RefusalOwner;
  /**
   * The references that the latest append used. They are kept because queued records may still be placed, or fail,
   * after a closing stream has stopped handing out its references.
   */
  #references: PublisherReferences | undefined;
  #lane: Lane | undefined;
  #latest: PendingId | undefined;
  /** The same object as `#latest`, as long as further single appends may be added to it. */
  #open: SharedPendingId | undefined;
  #serial: number = 0;
  /** Pending ids up to this serial were appended before a truncation, and no longer count as the last id. */
  #forgottenUpTo: number = 0;

  constructor(publisher: PendingIdsOwner, stream: RefusalOwner) {
    // The name is copied, because a slice of Node's buffer pool would keep the whole pool in memory.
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

  /**
   * Returns the highest id that was handed to the lane, which may be durable by now. Later appends get a new object
   * instead of being added to this one, so the result does not change afterwards.
   */
  latest(): PendingId | undefined {
    this.#close();
    return this.#latest;
  }

  /**
   * Whether single appends are in flight, and further ones may still be added to their pending id. If so, no other
   * thread can have taken the stream since they began, and `lastId` is the publisher's true last id.
   */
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

  /** Appends one record, without allocating the arrays of a `Call`. If it throws, the id has not become pending. */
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

  /**
   * Appends a call's fresh records, and resolves with the offset of the first. If it throws, no id has become pending,
   * so the sender can send the records again.
   */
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

  /** Returns a function that forgets the ids appended so far, for a truncation that may remove their records. */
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

  /**
   * Withdraws the calls whose callers have given up, newest first, and stops at the first call that is still wanted or
   * cannot be withdrawn. In any other order, a higher id could be stored while a lower one is withdrawn.
   */
  #withdrawAbandoned(): void {
    let goesOn = true;
    while (goesOn) goesOn = !this.isInDoubt && this.#latest?.withdraw?.() === true;
  }
}
