/** Rows of the coordinator's state other than runs. Only `apply` changes them. */
import type { NumberPool } from '../../base/number-pool.ts';
import type { ObjectState, PublisherMark } from '../coordinator.ts';
import type { JobKind } from '../job.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { NO_ROW } from './run-table.ts';
import type { ObjectCounts } from './object-counts.ts';
import { RunList } from './run-list.ts';
import type { RunTimes } from './run-times.ts';

/** A trim that the stream's runs have not caught up with. */
export interface PendingTrim {
  readonly firstOffset: number;
  /** The stream's epoch at the trim, truncations in the WAL included. */
  readonly epoch: number;
  trimmedAt: number;
}

/** What few streams have. */
export interface StreamExtras {
  /** Made for those who ask, of streams with many runs. */
  times?: RunTimes | undefined;
  objectCounts?: ObjectCounts | undefined;
  metadata?: string | undefined;
  lastRecordAt?: number | undefined;
  pendingTrims?: PendingTrim[];
  consumers?: Map<string, number>;
  publishers?: Map<string, PublisherMark>;
  publisherCount?: number;
}

const NO_TRIMS: readonly PendingTrim[] = [];
const NO_REFERENCES: ReadonlyMap<string, never> = new Map<string, never>();

/** A store may have millions: each field costs 8 bytes in all of them. */
export class StreamRow {
  readonly streamId: number;
  readonly name: string;
  /** Without the metadata, so that streams can share it. */
  config: StreamConfig;
  /** Live runs in offset order: they tile [first offset of the first, `nextOffset`). */
  readonly runs: RunList;
  /** How many runs at the front lie wholly below the log start, kept for their tracking alone. */
  heldRuns = 0;
  /** Live runs, held ones too, that begin with a snapshot; and those with tracking bytes. */
  snapshotRuns = 0;
  trackingRuns = 0;
  /** Of the held runs, their stored bytes. */
  heldBytes: number;
  /** Log start of the runs: never above the high watermark. */
  firstOffset: number;
  /** High watermark. */
  nextOffset: number;
  epoch: number;
  /** Sums over the runs that are not held; a run that the log start cuts counts whole. */
  records: number;
  userBytes: number;
  trackingBytes: number;
  storedBytes: number;
  extras: StreamExtras | undefined;

  constructor(streamId: number, name: string, config: StreamConfig, lists?: NumberPool) {
    this.runs = new RunList(lists);
    this.streamId = streamId;
    this.name = name;
    this.config = config;
    // These start as `undefined`, or V8 would box the field in every row as soon as one value exceeds 31 bits.
    this.heldBytes = this.firstOffset = this.nextOffset = this.epoch = 0;
    this.records = this.userBytes = this.trackingBytes = this.storedBytes = 0;
  }

  /** As JSON text, which unlike the object takes a known amount of memory. */
  get metadata(): string | undefined {
    return this.extras?.metadata;
  }

  /**
   * Under `deleteWhenEmpty`, the time of the newest record in any run that has ended. Whatever removed that record, an
   * empty stream lasts until `maxAge` would have.
   */
  get lastRecordAt(): number | undefined {
    return this.extras?.lastRecordAt;
  }

  set lastRecordAt(time: number | undefined) {
    if (time !== this.lastRecordAt) (this.extras ??= {}).lastRecordAt = time;
  }

  /** Oldest first. */
  get pendingTrims(): readonly PendingTrim[] {
    return this.extras?.pendingTrims ?? NO_TRIMS;
  }

  /** Offsets of consumers by reference; also those below the log start, and eviction markers. */
  get consumers(): ReadonlyMap<string, number> {
    return this.extras?.consumers ?? NO_REFERENCES;
  }

  /** By reference. */
  get publishers(): ReadonlyMap<string, PublisherMark> {
    return this.extras?.publishers ?? NO_REFERENCES;
  }

  /** How many publishers there are, loaded or not. */
  get publisherCount(): number {
    return this.extras?.publisherCount ?? 0;
  }

  set publisherCount(count: number) {
    (this.extras ??= {}).publisherCount = count;
  }

  writableConsumers(): Map<string, number> {
    return ((this.extras ??= {}).consumers ??= new Map<string, number>());
  }

  writablePublishers(): Map<string, PublisherMark> {
    return ((this.extras ??= {}).publishers ??= new Map<string, PublisherMark>());
  }
}

export const ANSWER_DELETED = -1;
export const ANSWER_REFUSED = -2;

export interface ObjectRow {
  readonly number: number;
  readonly nonce: number;
  state: ObjectState;
  /** Time of the last change of state; of a reserved object, its deadline. */
  stateAt: number;
  /** 0: never committed. */
  committedAt: number;
  bytes: number;
  checksum: string;
  generation: number;
  firstTimestamp: number;
  lastTimestamp: number;
  liveBytes: number;
  liveRuns: number;
  liveTrackingBytes: number;
  rewriteBy: number | undefined;
  jobId: number | undefined;
  /** Ends of the list of its live runs, in no order. */
  firstRun: number;
  lastRun: number;
  /**
   * First offsets that the commit answered, `ANSWER_DELETED` for runs of deleted streams and `ANSWER_REFUSED` for
   * refused ones; `undefined` when it answered what was asked, so that the usual case keeps nothing. The answers for
   * its batches follow: see `commit-batches.ts`.
   */
  answer: readonly number[] | undefined;
}

export function newObjectRow(number: number, nonce: number, deadline: number): ObjectRow {
  return {
    number,
    nonce,
    state: 'reserved',
    stateAt: deadline,
    committedAt: 0,
    bytes: 0,
    checksum: '',
    generation: 0,
    firstTimestamp: 0,
    lastTimestamp: 0,
    liveBytes: 0,
    liveRuns: 0,
    liveTrackingBytes: 0,
    rewriteBy: undefined,
    jobId: undefined,
    firstRun: NO_ROW,
    lastRun: NO_ROW,
    answer: undefined,
  };
}

export interface JobRow {
  readonly jobId: number;
  readonly token: string;
  readonly kind: JobKind;
  readonly worker: string;
  claimedAt: number;
  leaseUntil: number;
  /** Object numbers, in the order of the plan. */
  readonly inputs: readonly number[];
}

/** A committed job, remembered so that a repeated commit gets its answer. */
export interface FinishedJob {
  readonly jobId: number;
  readonly token: string;
  finishedAt: number;
}
