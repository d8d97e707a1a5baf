/** What streams and feeds ask about their consumers, and the answers. `src/offsets` implements it. */
import type { SharedLookups } from '../coordinator/shared-lookups.ts';
import type { TrackedOffsets } from '../coordinator/coordinator.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import type { ConsumerPosition, StreamReferences } from '../tracking/stream-references.ts';
import type { StreamState } from './tail.ts';

/** A consumer that has stored an offset. */
export interface ConsumerOffset {
  /** The name that it stores its offset under. */
  readonly reference: string;
  /** The last record that it is done with. */
  readonly offset: number;
  /** Offsets from there to the newest durable record. `stream.lags()` counts only those that have a record. */
  readonly lag: number;
  /** Present if its next record has been removed, so that it has missed records which `lag` does not count. */
  readonly overtaken?: true;
  /** Only for a consumer of `millrace/consume`: its unfinished records up to `offset`. `lag` includes them. */
  readonly waiting?: number;
  /** Only for a consumer of `millrace/consume`: how many records it has made dead letters so far. */
  readonly deadLetters?: number;
  /** The name of their stream, once there are any. */
  readonly deadLetterStream?: string;
  /** How many of its attempts have failed, once any has. Each has led to a retry or to a dead letter. */
  readonly failures?: number;
  /** When the next delay of a waiting record ends, in milliseconds since the epoch. */
  readonly nextRetryAt?: number;
  /** The last failed attempt of a consumer of `millrace/consume`. */
  readonly lastError?: ConsumerError;
}

/** A failed attempt at a record. */
export interface ConsumerError {
  /** Of the record. In a feed, it is its position. */
  readonly offset: number;
  /** From 1, or 0 for an invalid record of a JSON view. */
  readonly attempt: number;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** Of the error and its causes. It may quote the record, so it is not stored under a deletion deadline. */
  readonly message?: string;
}

/** The consumers of a stream by reference, and the log start from which their lags were counted. */
export interface ConsumerList {
  readonly consumers: ConsumerOffset[];
  readonly firstOffset: number;
}

/** The offsets up to the newest record, or the records that can still be read. */
export type LagUnit = 'offsets' | 'records';

export interface OffsetCall {
  readonly reference: string;
  readonly offset: number;
  readonly durable: boolean;
}

/** `referencesOf` throws once the store takes no offsets. */
export interface StreamOffsets {
  store(stream: StreamState, referencesOf: () => StreamReferences, call: OffsetCall): Promise<void>;
  /** Resolves with whether there was such a consumer. */
  delete(stream: StreamState, referencesOf: () => StreamReferences, reference: string): Promise<boolean>;
  position(stream: StreamState, reference: string): Promise<ConsumerPosition>;
  /** Where a consumer of a shared store resumes. `tracked` lists the offsets, unless the store is read-only. */
  sharedOffset(
    streamId: number,
    reference: string,
    lookups: SharedLookups,
    tracked: () => Promise<TrackedOffsets> | undefined,
  ): Promise<number | undefined>;
  /** The consumers that have an offset, with their lags in offsets to the end of the stream. */
  stored(stream: StreamState): Promise<ConsumerList>;
  /** All consumers, as users see them. `wholeLag` is the lag of one that has no offset yet. */
  list(
    stream: StreamState,
    description: StreamDescription,
    unit: LagUnit,
    wholeLag: () => Promise<number>,
  ): Promise<ConsumerOffset[]>;
}
