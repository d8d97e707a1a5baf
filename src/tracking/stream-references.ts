/**
 * The interface of a stream's tracker, which keeps its consumers and publishers in a store that writes. In a shared
 * store, a *conflict* occurs when the coordinator refuses a publisher's records because another process has published
 * under the same name.
 */
import type { LastPublished, TrackedOffsets } from '../coordinator/coordinator.ts';
import type { StreamRecord } from '../record/record-batch.ts';

export interface ConsumerPosition {
  /** The consumer's stored offset, even if it is overtaken, or `undefined` if it has none. */
  readonly offset: number | undefined;
  /** The log start at the moment when the offset was read. */
  readonly firstOffset: number;
}

export interface StreamReferences extends PublisherReferences {
  /** Returns a consumer's position, including an offset that is only buffered. */
  position(reference: string): ConsumerPosition | Promise<ConsumerPosition>;
  /**
   * Returns the offsets of all consumers, including overtaken ones, and the stream's range at the same moment. With a
   * WAL, `durableEnd` supplies the end of that range. Without one, the coordinator does.
   */
  tracked(durableEnd: () => number): Promise<TrackedOffsets>;
  /**
   * Stores an offset, or deletes the consumer if `offset` is undefined. Resolves once the change is buffered, unless
   * `durable` is set or the offset is a step back: then it resolves when the change is durable.
   *
   * Without a WAL, the call first waits for `check`, but stays ordered before batches that are committed in the
   * meantime. If `check` resolves with `'durable'`, the call behaves as if `durable` were set.
   */
  store(reference: string, offset: number | undefined, durable: boolean, check?: Promise<unknown>): Promise<void>;
  /**
   * Only without a WAL: lists the coordinator's offsets, so that `store` can recognise a step back. It runs `look` at
   * the same time, and resolves with the result. The listing and that result are reused for `tracking.maxInterval`. In
   * an outage, it resolves with `undefined`. It returns no promise at all if this process already has an unwritten
   * offset of that consumer.
   */
  refresh?<Found>(reference: string, look: () => Promise<Found>): Promise<Found | undefined> | undefined;
  /** Writes the offsets that were stored so far. Returns `undefined` if they are all durable already. */
  written(): Promise<unknown> | undefined;
  /** Whether a batch that is under way stores an offset under the reference. */
  isBatched(reference: string): boolean;
  /** Called when the stream was truncated to end at `nextOffset`. `firstOffset` is its log start. */
  truncate(nextOffset: number, firstOffset: number): void;
}

/** A range of publishing ids that includes both ends. It is empty if `from` is above `to`. */
export type IdRange = readonly [from: number, to: number];

export interface Resent extends Pick<StreamRecord, 'key' | 'value'> {
  readonly publishingId: number;
}

/** A record whose id is not above its publisher's last id. Its *original* is the record first stored with that id. */
export interface Duplicate extends Resent {
  /**
   * Whether the record is taken not to be stored, despite its id. Until the original has been looked up, this says
   * whether a conflict in this process refused the id.
   */
  isRefuted: boolean;
  /** Whether a conflict in this process refused the id, and nothing is known about the original. */
  readonly isDoubted: boolean;
}

/** The part of a tracker that publishers use. */
export interface PublisherReferences {
  /**
   * Resolves when the publisher's last id is loaded, so that `publisher` can answer. A tracker either never returns a
   * promise or always does, so that callers continue in the order of their calls.
   */
  ready(reference: string): Promise<void> | undefined;
  /** Returns the publisher's last id, as far as this process knows it. */
  publisher(reference: string): LastPublished | undefined;
  /** Only without a WAL: asks the coordinator for the publisher's last committed id. Rejects in an outage. */
  committed?(reference: string): Promise<LastPublished | undefined> | undefined;
  /**
   * Checks that duplicates really are stored, before the publisher reports them as duplicates. It rejects if the
   * coordinator does not answer soon, or if the stream is gone. It also rejects if a conflict in any process refused
   * one of the ids, and that record is still not stored after the appends that `earlier` waits for.
   */
  confirm?(reference: string, duplicates: readonly Duplicate[], earlier: Promise<unknown>): Promise<void> | undefined;
  /**
   * Tells other processes, through the coordinator, of ids whose records this process holds back after a conflict.
   * `conflict` can be any object that identifies that conflict.
   */
  heldBack?(reference: string, ids: IdRange, conflict: object): Promise<void> | undefined;
  /**
   * Called when `records` records (default 1) with consecutive ids have entered the ring. `publishingId` and `offset`
   * belong to the last of them.
   */
  published(reference: string, publishingId: number, offset: number, records?: number): void;
  /**
   * Between a conflict and `forget`, returns the ids that the other process used or skipped. Otherwise returns
   * `undefined`.
   */
  conflict?(reference: string): readonly IdRange[] | undefined;
  /** Drops what this process knows of a publisher, which may be out of date. The next `ready` loads it again. */
  forget(reference: string): void;
}
