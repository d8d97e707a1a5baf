/** What the everyday commands need of a store, whether they reach it through its directory or its HTTP server. */
import { MillraceError } from '../../errors/millrace-error.ts';
import type {
  AppendedLines,
  AppendLinesOptions,
  CompactionOptions,
  DiskUsage,
  Feed,
  FeedDescription,
  FeedInfo,
  ListStreamsOptions,
  ReadFrom,
  RecordBatch,
  SearchOptions,
  SearchPosition,
  Store,
  Stream,
  StreamInfo,
  StreamOptions,
  StreamRecord,
} from '../../index.ts';
import {
  type FilterOptions,
  isInFeed,
  type OffsetChanges,
  type StagedRecords,
  unlessGone,
  type ValueRanges,
} from '../../internal.ts';
import type { Committed } from '../lines/batch-body.ts';
import type { AppendTarget, Kept } from '../lines/bounded-appender.ts';
import type { PlaceOptions } from '../command/open-place.ts';
import type { ReadRecords } from './confirm-settings.ts';

export interface StoreOptions extends PlaceOptions {
  readonly inline?: true;
  readonly json?: true;
}

export interface StoreAccess extends AsyncDisposable {
  /** How many calls may be under way together. */
  readonly callsAtOnce: number;
  /** `signal` ends the wait for a server. */
  findStream(name: string, signal?: AbortSignal): Promise<StreamAccess | undefined>;
  /** Creates the stream if necessary. The limits among the options apply only to a new stream. */
  stream(name: string, options: StreamOptions): Promise<StreamAccess>;
  /** Pages of streams, in the order of their names. */
  list(options: ListStreamsOptions): AsyncIterable<readonly StreamInfo[]>;
  deleteStream(name: string): Promise<boolean>;
  /** The matches as `read` prints them, as soon as they are found. */
  search(request: SearchRequest): AsyncIterable<FoundLines>;
  /** It may stop counting at the limit. */
  countMatches(request: SearchRequest): Promise<number>;
  feeds(signal?: AbortSignal): Promise<FeedDescription[]>;
  /** Throws `ERR_MILLRACE_STREAM_NOT_FOUND` if there is none. */
  feed(name: string, signal?: AbortSignal): Promise<FeedAccess>;
  declareFeed(name: string, prefix: string): Promise<FeedAccess>;
  deleteFeed(name: string): Promise<boolean>;
  /** `body` is that of `POST /v1/batch`. */
  commitBatch(body: Buffer): Promise<Committed>;
  /** Takes lines as for `store.appendLines`, and keeps their order. */
  lineTarget(options: AppendLinesOptions, onStored: (appended: AppendedLines) => void): LineTarget;
  /** Durable records that are only in the WAL, by stream. */
  unflushed(): Promise<ReadonlyMap<string, number>>;
  diskUsage(): Promise<DiskUsage>;
  /** The few streams with the most bytes in segments and in the WAL. */
  largestStreams(): Promise<readonly { readonly name: string; readonly bytes: number }[]>;
  /** Those of all streams and feeds, by name. */
  consumers(): Promise<ListedConsumer[]>;
}

export interface LineTarget {
  /** The lines that are stored, where a batch can be stored in part. */
  readonly kept?: Kept;
  appendOrThrow(lines: ValueRanges): Promise<unknown>;
}

export type ListedConsumer = ReturnType<Store['lagGauge']['largest']>[number];

/** A stream or a feed. */
export interface RecordSource<Request> {
  /** Records as `read` prints them. Each piece is to be used before the next is asked for. */
  lines(request: Request): AsyncIterable<string | Uint8Array>;
  /** The offsets or positions of those records. */
  places(request: Request): AsyncIterable<readonly number[]>;
}

/** `signal` ends the wait for a server. */
type Waiting = { readonly signal?: AbortSignal | undefined };

export interface StreamAccess
  extends AppendTarget, RecordSource<LinesRequest>, Pick<Stream, 'config' | 'offsets' | 'trim' | 'configure'> {
  info(waiting?: Waiting): Promise<StreamInfo>;
  /** What appends have stored, where a batch can be stored in part or between the records of other writers. */
  readonly kept?: Kept;
  /** The options of its store. */
  readonly compaction?: CompactionOptions | undefined;
  read(...range: Parameters<ReadRecords>): ReturnType<ReadRecords>;
  /** Stores all records from that offset on, or none. */
  appendAt(records: StagedRecords, expectedOffset: number): Promise<unknown>;
  changeOffsets(changes: OffsetChanges): Promise<void>;
  /** Each page is to be used before the next is asked for. */
  pages(range: RecordRange): AsyncIterable<RecordBatch>;
}

export interface FeedAccess
  extends RecordSource<FeedLinesRequest>, Pick<Feed, 'prefix' | 'offsets'>, Pick<StreamAccess, 'changeOffsets'> {
  info(waiting?: Waiting): Promise<FeedInfo>;
}

export interface FeedLinesRequest extends Omit<LinesRequest, 'reverse'> {
  readonly from: 'first' | 'next' | number;
}

export type AccessedRecord = Omit<StreamRecord, 'epoch'>;
export type RecordRange = Pick<LinesRequest, 'from' | 'to' | keyof FilterOptions>;

/** The command line gives a key as text. */
export interface Filter extends FilterOptions {
  readonly key?: string;
}

export interface SearchRequest extends Filter, Pick<SearchOptions, 'prefix' | 'reverse' | 'after'> {
  readonly limit: number;
  readonly json?: boolean;
}

/** The lines of one match or more. */
export interface FoundLines {
  readonly text: string | Uint8Array;
  readonly last: SearchPosition;
}

export interface LinesRequest extends Filter {
  readonly from: ReadFrom;
  readonly to?: number;
  readonly reverse?: boolean;
  readonly limit?: number;
  readonly json: boolean;
  /** Waits for new records until this is aborted, then throws `ERR_MILLRACE_ABORTED`. */
  readonly followUntil?: AbortSignal;
  /** Ends a read that does not follow, with the same error. */
  readonly signal?: AbortSignal;
  /** Only for a feed: told of the positions of missed records, possibly more than once. `to` is exclusive. */
  readonly skipped?: (from: number, to: number) => void;
}

/** The stream of that name. Throws `ERR_MILLRACE_STREAM_NOT_FOUND` instead of making one. */
export async function existingStream(store: StoreAccess, name: string, signal?: AbortSignal): Promise<StreamAccess> {
  const stream = await store.findStream(name, signal);
  if (stream !== undefined) return stream;
  throw await noStream(store, name, signal);
}

export async function noStream(store: StoreAccess, name: string, signal?: AbortSignal): Promise<MillraceError> {
  // Only for the advice, so a failure must not replace the error.
  const feed = await store.feed(name, signal).catch(() => undefined);
  const unknown = name.endsWith('*')
    ? 'a name is not a pattern, but read, tail, export and configure take --prefix'
    : '"millrace ls" lists the streams';
  const advice =
    feed === undefined ? unknown : 'it is a feed, so use "millrace feeds", or --feed with read and offsets';
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', `there is no stream ${JSON.stringify(name)}: ${advice}`, {
    details: { stream: name },
  });
}

export async function existingFeed(store: StoreAccess, name: string, signal?: AbortSignal): Promise<FeedAccess> {
  const feed = await unlessGone(store.feed(name, signal), undefined);
  if (feed === undefined) throw noFeed(name);
  return feed;
}

export function noFeed(name: string): MillraceError {
  const message = `there is no feed ${JSON.stringify(name)}: "millrace feeds" lists the feeds`;
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', message, { details: { feed: name } });
}

/** Durable records of the feed that are only in the WAL. */
export async function unflushedOfFeed(store: StoreAccess, { prefix }: FeedAccess): Promise<number> {
  return unflushedTotal(new Map([...(await store.unflushed())].filter(([name]) => isInFeed(name, prefix))));
}

export function unflushedTotal(byStream: ReadonlyMap<string, number>): number {
  return [...byStream.values()].reduce((sum, records) => sum + records, 0);
}
