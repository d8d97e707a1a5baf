/** What a store lends its streams. */
import type { Announcer } from '../base/channels.ts';
import type { Clock } from '../base/clock.ts';
import type { Timers } from '../base/timers.ts';
import type { MillraceError } from '../errors/millrace-error.ts';
import type { StreamConfig, StreamDescription } from '../record/stream-config.ts';
import type { BatchSource } from '../read/cursor.ts';
import type { Lane } from '../append/lane.ts';
import type { InfoSource, StreamInfo } from '../read/stream-info.ts';
import type { ConsumerOffset, StreamOffsets } from './stream-offsets.ts';
import type { Trackers } from '../tracking/trackers.ts';
import type { StreamOptions } from './stream-options.ts';
import type { CallOrder } from './call-order.ts';
import type { StreamTail } from './tail.ts';

/** What a stream or a feed's index, the source, has to do for its consumers of `millrace/consume`. */
export interface ConsumerTies {
  /** Whether this process has seen any. Until then, no call on an offset waits for them. */
  readonly areKnown: boolean;
  /** Of the sources that may have such consumers: those started here, and those of `findSources`. */
  readonly sourceIds: ReadonlySet<number>;
  /** The offsets that only a running consumer may store. See `OffsetGuards`. */
  readonly guards: {
    ignores(streamId: number, reference: string, offset: number): boolean;
    refusal(streamId: number, reference: string, offset: number): MillraceError | undefined;
  };
  /** Tells them of the offsets that others store under their names. See `ConsumerMoves`. */
  readonly moves: {
    note(sourceId: number, reference: string): Promise<void> | undefined;
    flag(): Promise<void> | undefined;
  };
  findSources(): Promise<void>;
  /** Adds waiting records to the lags of `stored`. The consumers that it lacks are added, with `wholeLag`. */
  withWaiting(
    sourceId: number,
    stored: ConsumerOffset[],
    wholeLag: () => Promise<number>,
    feedEnd?: number,
  ): Promise<ConsumerOffset[]>;
  has(sourceId: number, reference: string): Promise<boolean>;
  /** As `has`, for all references at once. */
  findAll(sourceId: number): Promise<(reference: string) => boolean>;
  /** Whether another process of a shared store runs it. That takes seconds to find out if it has crashed. */
  runsElsewhere(context: StreamContext, sourceId: number, reference: string): Promise<boolean>;
  /** Deletes a consumer's state, and says whether it had one. `deleteOffset` must be durable. */
  forget(sourceId: number, reference: string, deleteOffset: () => Promise<unknown>): Promise<boolean>;
  /** Deletes their consumers' states, or leaves that to a later round. */
  sourcesDeleted(sources: readonly StreamDescription[]): Promise<void>;
  /** Calls `configure`, which gives a stream a shorter deletion deadline than in `before`, and erases its copies. */
  shortenDeadline(before: StreamDescription, deadline: number, configure: () => Promise<void>): Promise<void>;
  /** By stream id, those of these calls that a deletion must not overtake. */
  readonly shortening: ReadonlyMap<number, Promise<unknown>>;
}

export interface StreamContext extends BatchSource, InfoSource {
  readonly offsets: StreamOffsets;
  readonly consumers: ConsumerTies;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Fires when the store closes, with the error that says so. */
  readonly closing: AbortSignal;
  /** Other processes write to the store, and its coordinator keeps the consumers' offsets. */
  readonly shared: boolean;
  readonly announcer: Announcer;
  readonly order: CallOrder;
  /** Absent in a read-only store. */
  readonly trackers: Pick<Trackers, 'of' | 'committedEnd'> | undefined;
  /** How many records the compaction jobs of this process have left out. */
  compactedRecords(): number;
  /** The writing side; throws a coded error when the store takes no appends. */
  writer(): Lane;
  /** As `writer`, for appends to a stream: throws also when another lane has it. */
  laneFor(streamId: number): Lane;
  /** The `Stream` of that name, as it is. Naming that type here would make an import cycle. */
  findStream(name: string): Promise<{ info(): Promise<StreamInfo> } | undefined>;
  /** Configures a stream without opening it. Each option that `edit` returns replaces the previous one whole. */
  changeStream(stream: StreamDescription, edit: (config: StreamConfig) => StreamOptions): Promise<StreamDescription>;
  objectSize(key: string): Promise<number | undefined>;
  readonly tail: StreamTail;
  /** Who decides a batch or a conditional append. */
  readonly judge: Trackers['judge'];
  /** Runs `work` while no log start moves. */
  whileUntrimmed<T>(work: () => Promise<T>): Promise<T>;
  /** A consumer's offset was stored, or deleted. */
  offsetStored(streamId: number, reference: string, offset: number | undefined): void;
  /** A stream's config has changed. */
  configured(stream: StreamDescription): void;
  /** A stream was deleted. */
  deleted(stream: StreamDescription): void;
}
