/** What a test needs of a store, wherever that is, and how producers share its streams. */
import type { ConsumerOffset, ProducerHandle, ProducerStream, Store, StreamOptions } from '../../index.ts';
import type { OffsetRange } from '../server/append-tally.ts';
import type { Connections, ServerAccess } from './connection-pool.ts';
import type { Call } from './makers.ts';

export const STREAM_PREFIX = 'load-';

/** The first offset of a call, or the offsets of its last records: a publisher's duplicates have none. */
export type Stored = number | readonly OffsetRange[];

/** Resolves when all records are durable. */
export type Appender = (call: Call) => Promise<Stored>;

export type ThreadAccess = ServerAccess | { readonly handle: ProducerHandle };

export interface ReadIds {
  readonly ids: readonly number[];
  readonly offsets: readonly number[];
  readonly nextOffset: number;
}

export interface TargetStream {
  readonly name: string;
  /** Where the records of this test begin. */
  readonly startOffset: number;
  readonly isCompacted: boolean;
  appender(publisher: string | undefined): Promise<Appender>;
  nextOffset(): Promise<number>;
  /** From `startOffset` on. Throws `ERR_MILLRACE_ABORTED` for the signal. */
  read(follow: boolean, signal: AbortSignal): AsyncIterable<ReadIds>;
}

/** A stream or a feed with its consumers. */
export interface Source {
  readonly name: string;
  /** The offset or position behind its last durable record. */
  readonly end: number;
  readonly storedBytes: number;
  readonly consumers: readonly ConsumerOffset[];
}

export interface Target {
  /** Those of this thread, to a server. */
  readonly connections?: Connections;
  stream(name: string, options: StreamOptions): Promise<TargetStream>;
  deleteStream(name: string): Promise<unknown>;
  /** The streams that `stream` has returned. Their names start with `prefix`. */
  ownStreams(prefix: string): Promise<Source[]>;
  feeds: Store['feeds'];
  feed(name: string): Promise<Source>;
  /** Those of a server are of the call before, and missing until it has sent any. */
  stats(): Pick<ReturnType<Store['stats']>, 'objects' | 'ring' | 'compaction' | 'housekeeping'> | undefined;
  threadAccess(): Promise<ThreadAccess>;
  close(): Promise<void>;
}

export function streamName(prefix: string, index: number): string {
  return `${prefix}${String(index).padStart(5, '0')}`;
}

/**
 * One for each producer. Where there are more streams than producers, each producer goes round its share of them;
 * otherwise several producers share a stream. `streams` are their numbers in the test.
 */
export function producersOf(
  streams: readonly number[],
  producers: number,
  ledger: { watching(stream: number, appender: Appender): Appender } | undefined,
  open: (stream: number, producer: number) => Promise<Appender>,
): Promise<Appender[]> {
  return Promise.all(
    Array.from({ length: producers }, async (_, producer) => {
      const own = streams.filter((_stream, index) => index % producers === producer);
      const shares = own.length > 0 ? own : [streams[producer % streams.length] as number];
      const opening = shares.map(async (stream) => {
        const appender = await open(stream, producer);
        return ledger?.watching(stream, appender) ?? appender;
      });
      return inTurns(await Promise.all(opening));
    }),
  );
}

function inTurns(appenders: readonly Appender[]): Appender {
  let turn = 0;
  return (call) => (appenders[turn++ % appenders.length] as Appender)(call);
}

export function appending(stream: Pick<ProducerStream, 'append' | 'appendMany'>): Appender {
  return (call) => {
    const records = call.records();
    const [first] = records;
    if (first === undefined || records.length > 1) return stream.appendMany(records);
    const { value, ...options } = first;
    return stream.append(value, options);
  };
}
