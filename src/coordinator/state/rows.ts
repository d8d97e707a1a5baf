/** Rows of the coordinator's state other than runs. Only `apply` changes them. */
import type { NumberPool } from '../../base/number-pool.ts';
import type { ObjectState, LastPublished } from '../coordinator.ts';
import type { JobKind } from '../job.ts';
import { numberAt } from '../../record/run-columns.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { NO_ROW } from './run-table.ts';
import type { ObjectCounts } from './object-counts.ts';
import { LIST_NUMBERS, RunList } from './run-list.ts';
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
  publishers?: Map<string, LastPublished>;
  publisherCount?: number;
}

const NO_TRIMS: readonly PendingTrim[] = [];
const NO_REFERENCES: ReadonlyMap<string, never> = new Map<string, never>();

/** Columns of a stream's numbers. Its id, name and run list follow. */
export const STREAM = {
  heldRuns: 0,
  snapshotRuns: 1,
  trackingRuns: 2,
  heldBytes: 3,
  firstOffset: 4,
  nextOffset: 5,
  epoch: 6,
  records: 7,
  userBytes: 8,
  trackingBytes: 9,
  storedBytes: 10,
} as const;
export const ID_COLUMN = 11;
export const NAME_COLUMN = 12;
export const LIST_COLUMN = 13;
export const STREAM_NUMBERS: number = LIST_COLUMN + LIST_NUMBERS;

/** Several streams, each at one index of all arrays. */
export interface StreamPage {
  /** `STREAM_NUMBERS` for each. */
  readonly numbers: Float64Array;
  readonly names: (string | undefined)[];
  /** The names that are no strings: at the position in `NAME_COLUMN` is a length, and then so many ASCII bytes. */
  text: Buffer;
  textBytes: number;
  /** Absent where no stream is. */
  readonly configs: (StreamConfig | undefined)[];
  /** How many of them differ from the default. */
  configured: number;
  readonly extras: (StreamExtras | undefined)[];
  readonly lists: NumberPool;
}

export function nameIn({ names, numbers, text }: StreamPage, index: number): string {
  const at = numberAt(numbers, index * STREAM_NUMBERS + NAME_COLUMN);
  return names[index] ?? text.toString('latin1', at + 1, at + 1 + (text[at] as number));
}

/**
 * A view of a stream in its page, built for one use. All views of a stream show its changes, so compare them by id. A
 * view is invalid once its stream is removed.
 */
export class StreamRow {
  readonly streamId: number;
  /** Live runs in offset order: they tile [first offset of the first, `nextOffset`). */
  readonly runs: RunList;
  /** How many runs at the front lie wholly below the log start, kept for their tracking alone. */
  declare heldRuns: number;
  /** Live runs, held ones too, that begin with a snapshot; and those with tracking bytes. */
  declare snapshotRuns: number;
  declare trackingRuns: number;
  /** Of the held runs, their stored bytes. */
  declare heldBytes: number;
  /** Log start of the runs: never above the high watermark. */
  declare firstOffset: number;
  /** High watermark. */
  declare nextOffset: number;
  declare epoch: number;
  /** Sums over the runs that are not held; a run that the log start cuts counts whole. */
  declare records: number;
  declare userBytes: number;
  declare trackingBytes: number;
  declare storedBytes: number;
  readonly #page: StreamPage;
  readonly #index: number;

  static {
    for (const [name, column] of Object.entries(STREAM)) {
      Object.defineProperty(this.prototype, name, {
        get(this: StreamRow): number {
          return numberAt(this.#page.numbers, this.#index * STREAM_NUMBERS + column);
        },
        set(this: StreamRow, value: number): void {
          this.#page.numbers[this.#index * STREAM_NUMBERS + column] = value;
        },
      });
    }
  }

  constructor(page: StreamPage, index: number) {
    const at = index * STREAM_NUMBERS;
    this.#page = page;
    this.#index = index;
    this.streamId = numberAt(page.numbers, at + ID_COLUMN);
    this.runs = new RunList(page.lists, page.numbers, at + LIST_COLUMN);
  }

  get name(): string {
    return nameIn(this.#page, this.#index);
  }

  /** Without the metadata, so that streams can share it. */
  get config(): StreamConfig {
    return this.#page.configs[this.#index] as StreamConfig;
  }

  get extras(): StreamExtras | undefined {
    return this.#page.extras[this.#index];
  }

  set extras(extras: StreamExtras | undefined) {
    this.#page.extras[this.#index] = extras;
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
  get publishers(): ReadonlyMap<string, LastPublished> {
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

  writablePublishers(): Map<string, LastPublished> {
    return ((this.extras ??= {}).publishers ??= new Map<string, LastPublished>());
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
