/** A stream's consumers and publishers on the writing side, wherever they are kept. */
import type { LastPublished, TrackedOffsets } from '../coordinator/coordinator.ts';
import type { StreamRecord } from '../record/record-batch.ts';

export interface ConsumerPosition {
  /** Its stored offset, overtaken or not; `undefined` when there is none. */
  readonly offset: number | undefined;
  /** The log start at that moment. */
  readonly firstOffset: number;
}

export interface StreamReferences extends PublisherReferences {
  /** Where a consumer is, durably or not. */
  position(reference: string): ConsumerPosition | Promise<ConsumerPosition>;
  /**
   * All consumers, overtaken or not, and where the stream ended at that moment: by `durableEnd`, unless the coordinator
   * assigns offsets.
   */
  tracked(durableEnd: () => number): Promise<TrackedOffsets>;
  /**
   * Stores an offset, or removes the reference; resolves at once, or when it is durable, as a step back always is.
   * Without a WAL it first waits for `check`, and still comes before the batches that are committed meanwhile. It is
   * also durable if `check` resolves with `'durable'`.
   */
  store(reference: string, offset: number | undefined, durable: boolean, check?: Promise<unknown>): Promise<void>;
  /**
   * Without a WAL: learns where the consumers are, so that `store` can tell a step back, and resolves with what `look`
   * finds meanwhile. Both answers serve for one interval, and an outage gives none. `undefined` if this process is
   * writing that consumer's offset.
   */
  refresh?<Found>(reference: string, look: () => Promise<Found>): Promise<Found | undefined> | undefined;
  /** Writes the offsets that were stored so far. `undefined` if they are durable. */
  written(): Promise<unknown> | undefined;
  /** Whether a batch that is under way stores an offset under the reference. */
  isBatched(reference: string): boolean;
  /** The stream, whose log starts at `firstOffset`, was truncated to end at `nextOffset`. */
  truncate(nextOffset: number, firstOffset: number): void;
}

/** Both ends included; empty when `from` is above `to`. */
export type IdRange = readonly [from: number, to: number];

export interface Resent extends Pick<StreamRecord, 'key' | 'value'> {
  readonly publishingId: number;
}

/** A record whose id its publisher has reached. */
export interface Duplicate extends Resent {
  /** Whether it counts as not stored. Before its original is looked up: whether a conflict here has refused its id. */
  isRefuted: boolean;
  /** A conflict here has refused its id, and nothing is known of its original. */
  readonly isDoubted: boolean;
}

/** Of these, what publishers need. */
export interface PublisherReferences {
  /**
   * Resolves when `publisher` knows of the reference. Where it is a promise, it always is one, so that those who wait
   * go on in the order in which they came.
   */
  ready(reference: string): Promise<void> | undefined;
  /** The publisher's latest record as far as it is known here. */
  publisher(reference: string): LastPublished | undefined;
  /** Where other processes may publish: the latest record that is committed now. Rejects in an outage. */
  committed?(reference: string): Promise<LastPublished | undefined> | undefined;
  /**
   * Comes before duplicates are answered. It waits only briefly for the coordinator. Rejects without an answer, if the
   * stream is gone, or if a conflict in any process has refused one of them and it is not stored once `earlier` appends
   * are.
   */
  confirm?(reference: string, duplicates: readonly Duplicate[], earlier: Promise<unknown>): Promise<void> | undefined;
  /** Tells other processes of ids that are held back after `conflict`, which is any object that stands for it. */
  heldBack?(reference: string, ids: IdRange, conflict: object): Promise<void> | undefined;
  /** A publisher's record entered the ring, as the last of `records` with consecutive ids. Default 1. */
  published(reference: string, publishingId: number, offset: number, records?: number): void;
  /** Present from a conflict with another process until `forget`: the ids that it used or passed there. */
  conflict?(reference: string): readonly IdRange[] | undefined;
  /** What is known of a publisher may be wrong: `ready` is to look again. */
  forget(reference: string): void;
}
