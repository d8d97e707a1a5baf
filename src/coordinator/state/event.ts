/**
 * What happened, as the manifest log keeps it. An event names results, never intentions: applying it needs no clock, no
 * randomness and no judgement, and two readers that apply the same events hold the same state.
 */
import type { CommitRun, FlushedSlot, LastPublished, Truncation } from '../coordinator.ts';
import type { JobKind, StreamRange } from '../job.ts';
import type { FeedPage } from '../../record/feed-page.ts';
import type { StreamConfig } from '../../record/stream-config.ts';

/** A run by the number of its object and its place in it. */
export interface RunKey {
  readonly objectNumber: number;
  readonly byteOffset: number;
}

export interface StreamCreated {
  readonly type: 'streamCreated';
  readonly streamId: number;
  readonly name: string;
  readonly config: StreamConfig;
}

export interface StreamConfigured {
  readonly type: 'streamConfigured';
  readonly streamId: number;
  readonly config: StreamConfig;
}

export interface MetadataSet {
  readonly type: 'metadataSet';
  readonly streamId: number;
  /** JSON text; `undefined` clears it. */
  readonly metadata: string | undefined;
}

export interface StreamDeleted {
  readonly type: 'streamDeleted';
  readonly streamId: number;
}

/** `count` objects numbered from `firstNumber`; they share one nonce. */
export interface ObjectsReserved {
  readonly type: 'objectsReserved';
  readonly firstNumber: number;
  readonly count: number;
  readonly nonce: number;
  readonly deadline: number;
}

export interface ObjectCommitted {
  readonly type: 'objectCommitted';
  readonly objectNumber: number;
  readonly bytes: number;
  readonly checksum: string;
  readonly generation: number;
  /** The offsets were assigned here: the answer is worth keeping. */
  readonly relative: boolean;
  readonly truncations: readonly Truncation[];
  /** With their final offsets. Runs of streams that no longer exist add dead bytes and are listed all the same. */
  readonly runs: readonly CommitRun[];
  /** Indexes of those runs that add dead bytes because their batch was refused or a publisher had moved on. */
  readonly refused: readonly number[];
  readonly wal: FlushedSlot | undefined;
}

/** What became of the batches of the object that was just committed: kept for a replay of the commit. */
export interface BatchesJudged {
  readonly type: 'batchesJudged';
  readonly objectNumber: number;
  /** Continues the object's `answer`. */
  readonly answer: readonly number[];
}

/** A page continues the journal of a feed. */
export interface FeedJournaled extends FeedPage {
  readonly type: 'feedJournaled';
  /** The stream id of the feed's index, whose row does not change. */
  readonly indexId: number;
}

export interface ConsumerOffset {
  readonly reference: string;
  readonly offset: number;
}

/** Consumers came to these offsets, or were forgotten. */
export interface OffsetsStored {
  readonly type: 'offsetsStored';
  readonly streamId: number;
  readonly stored: readonly ConsumerOffset[];
  readonly removed: readonly string[];
}

export interface PublisherLastId extends LastPublished {
  readonly reference: string;
}

/** Publishers' records were committed; others were forgotten to make room. */
export interface PublishersMarked {
  readonly type: 'publishersMarked';
  readonly streamId: number;
  readonly marks: readonly PublisherLastId[];
  readonly forgotten: readonly string[];
}

/** Reservations given up or expired: their objects are to be deleted. */
export interface ObjectsAbandoned {
  readonly type: 'objectsAbandoned';
  readonly objectNumbers: readonly number[];
}

export interface LaneAdvanced {
  readonly type: 'laneAdvanced';
  readonly wal: FlushedSlot;
}

export interface StreamTrimmed {
  readonly type: 'streamTrimmed';
  readonly streamId: number;
  readonly firstOffset: number;
}

/** The stream starts at `firstOffset`; the WAL holds records below it, or the truncation that began `epoch`. */
export interface TrimPending {
  readonly type: 'trimPending';
  readonly streamId: number;
  readonly firstOffset: number;
  readonly epoch: number;
}

/** The WAL has lost what the stream's pending trims wait for. */
export interface TrimsDropped {
  readonly type: 'trimsDropped';
  readonly streamId: number;
}

export interface StreamTruncated extends Truncation {
  readonly type: 'streamTruncated';
}

export interface JobClaimed {
  readonly type: 'jobClaimed';
  readonly jobId: number;
  readonly token: string;
  readonly kind: JobKind;
  readonly worker: string;
  readonly leaseUntil: number;
  readonly inputs: readonly number[];
}

export interface JobRenewed {
  readonly type: 'jobRenewed';
  readonly jobId: number;
  readonly leaseUntil: number;
}

/** Released or expired: its inputs are free again. */
export interface JobEnded {
  readonly type: 'jobEnded';
  readonly jobId: number;
}

/** A run of a job's output. */
export interface ReplacingRun extends CommitRun {
  /** Those of its parents that were live, in stream order. Without any, its bytes are dead. */
  readonly parents: readonly RunKey[];
}

export interface ReplacingObject {
  readonly objectNumber: number;
  readonly bytes: number;
  readonly checksum: string;
  readonly generation: number;
  readonly runs: readonly ReplacingRun[];
}

export interface JobCommitted {
  readonly type: 'jobCommitted';
  readonly jobId: number;
  readonly outputs: readonly ReplacingObject[];
  /** Live input runs that nothing replaces. */
  readonly dropped: readonly RunKey[];
}

/** A job on a range of streams, after which some input still has live runs. */
export interface RangeCommitted extends Omit<JobCommitted, 'type'> {
  readonly type: 'rangeCommitted';
  readonly range: StreamRange;
}

export interface ObjectsGone {
  readonly type: 'objectsGone';
  readonly objectNumbers: readonly number[];
}

export interface TombstonesForgotten {
  readonly type: 'tombstonesForgotten';
  readonly objectNumbers: readonly number[];
  readonly jobIds: readonly number[];
}

export type StateEvent =
  | StreamCreated
  | StreamConfigured
  | MetadataSet
  | StreamDeleted
  | ObjectsReserved
  | ObjectCommitted
  | BatchesJudged
  | FeedJournaled
  | OffsetsStored
  | PublishersMarked
  | ObjectsAbandoned
  | LaneAdvanced
  | StreamTrimmed
  | TrimPending
  | TrimsDropped
  | StreamTruncated
  | JobClaimed
  | JobRenewed
  | JobEnded
  | JobCommitted
  | RangeCommitted
  | ObjectsGone
  | TombstonesForgotten;

const BOOKKEEPING: ReadonlySet<StateEvent['type']> = new Set([
  'objectsReserved',
  'objectsAbandoned',
  'objectsGone',
  'laneAdvanced',
  'jobClaimed',
  'jobRenewed',
  'jobEnded',
  'tombstonesForgotten',
]);

/** Whether a copy of the manifest and the WAL from before the event recovers to the same content. */
export function isBookkeeping(event: StateEvent): boolean {
  if (event.type !== 'objectCommitted') return BOOKKEEPING.has(event.type);
  // A snapshot may hold offsets that never were in the WAL.
  return event.wal !== undefined && !event.runs.some((run) => run.trackingSnapshot === true);
}
