/** A store that the command opens itself. */
import { withUnits } from '../../units/seconds.ts';
import { encodeValues } from '../client/request-lines.ts';
import { open } from '../command/engine.ts';
import { openExisting, openOrMake } from '../command/open-existing.ts';
import { objectsGiven, openShared } from '../command/open-place.ts';
import { asUsage } from '../command/usage.ts';
import type {
  Feed,
  FeedBatch,
  ListStreamsOptions,
  OpenOptions,
  RecordBatch,
  SearchRecord,
  Store,
  Stream,
  StreamInfo,
  StreamOptions,
  StreamRecord,
} from '../../index.ts';
import { changeOffsets, streamPages, unlessGone } from '../../internal.ts';
import { commitBatchBody } from '../lines/batch-body.ts';
import { feedLinesOf, groupsOf, jsonLinesOf, searchLineOf, valueLinesOf } from '../lines/record-lines.ts';
import { ByteCollector } from '../lines/byte-collector.ts';
import { noteFailures } from './failure-notes.ts';
import { note } from './output.ts';
import type {
  FeedAccess,
  FeedLinesRequest,
  FoundLines,
  LinesRequest,
  RecordRange,
  SearchRequest,
  StoreAccess,
  StoreOptions,
  StreamAccess,
} from './store-access.ts';

/** `append` writes for long, and so compacts a shared store. `create` also makes the store where there is none. */
export type AccessMode = 'read' | 'write' | 'append' | 'create';

const NEWLINE: Buffer = Buffer.from('\n');

export async function openDirectory(dir: string, mode: AccessMode, objects: string | undefined): Promise<StoreAccess> {
  const where = { dir, ...(await objectsGiven(objects)), ...(mode === 'read' ? { readOnly: true } : {}) };
  const store = await { read: open, write: openExisting, append: openExisting, create: openOrMake }[mode](where);
  return storeAccessOf(store);
}

export async function openSharedFor(mode: AccessMode, options: StoreOptions, more: OpenOptions = {}): Promise<Store> {
  const store = await asUsage(() => openInMode(mode, options, more));
  noteFailures(store, options.json === true);
  return store;
}

/** The commands that create a store may run for long and be its only process, so they compact. */
async function openInMode(mode: AccessMode, options: StoreOptions, more: OpenOptions): Promise<Store> {
  if (mode === 'read') return openShared(options, { readOnly: true });
  const diskless = { inline: options.inline === true };
  if (mode !== 'create') return openShared(options, { diskless, ...(mode === 'write' && { compaction: false }) });
  return openShared(options, { diskless, ...more }, (schema) => {
    note(`there was no store in schema ${schema}: created a new one`, options.json === true);
  });
}

export function storeAccessOf(store: Store): StoreAccess {
  return {
    callsAtOnce: 16,
    findStream: async (name) => {
      const stream = await store.findStream(name);
      return stream && accessOf(store, stream);
    },
    stream: async (name, { retention, keyCompaction, deletionDeadline, cleanup, ...others }) => {
      const ifNew = withUnits({ retention, keyCompaction, deletionDeadline, cleanup } as StreamOptions);
      return accessOf(store, await store.stream(name, { ...others, ifNew }));
    },
    list: (options) => list(store, options),
    search: (request) => search(store, request),
    countMatches: ({ json: _json, ...options }) => store.search(options).count(),
    feeds: () => store.feeds(),
    feed: async (name) => feedAccessOf(await store.feed(name)),
    declareFeed: async (name, prefix) => feedAccessOf(await store.feed(name, { prefix })),
    deleteStream: (name) => store.deleteStream(name),
    deleteFeed: (name) => store.deleteFeed(name),
    commitBatch: (body) => commitBatchBody(store, body),
    lineTarget: (options, onStored) => ({
      appendOrThrow: (lines) => store.appendLines(encodeValues(lines).text, options).then(onStored),
    }),
    // The store has warned of a WAL that cannot be read.
    unflushed: () => store.unflushedRecords().catch(() => new Map<string, number>()),
    diskUsage: () => store.diskUsage(),
    largestStreams: async () => (await store.catalogue.top()).largest,
    consumers: () => store.lagGauge.list(),
    [Symbol.asyncDispose]: () => store.close(),
  };
}

function accessOf(store: Store, stream: Stream): StreamAccess {
  return {
    compaction: store.catalogue.compactionGiven,
    get config() {
      return stream.config;
    },
    get inputBytes() {
      return stream.inputBytes;
    },
    info: () => stream.info(),
    offsets: () => stream.lags(),
    trim: (before, options) => stream.trim(before, options),
    configure: (options) => stream.configure(withUnits(options)),
    appendOrThrow: (records, splits) => stream.appendOrThrow(records, splits),
    appendAt: (records, expectedOffset) => stream.appendSpool(records, expectedOffset),
    changeOffsets: (changes) => changeOffsets(stream, changes),
    read: (range) => stream.read(range),
    lines: (request) => lines(stream, request),
    async *places(request) {
      for await (const batch of batches(stream, request))
        yield Array.from({ length: batch.length }, (_, index) => batch.offset(index));
    },
    pages: (range) => pages(stream, range),
  };
}

async function* list(store: Store, options: ListStreamsOptions): AsyncGenerator<StreamInfo[]> {
  for await (const page of streamPages(store, options)) {
    const streams: StreamInfo[] = [];
    for (const { name } of page) {
      // One that its writer has deleted meanwhile is not there any more.
      const stream = await store.findStream(name);
      const info = stream && (await unlessGone(stream.info(), undefined));
      if (info !== undefined) streams.push(info);
    }
    yield streams;
  }
}

/** Without an end, a reader that is slower than the writers would never finish. */
async function* pages(stream: Stream, range: RecordRange): AsyncGenerator<RecordBatch> {
  const isLast = range.from === 'last';
  const end = isLast ? Infinity : (await stream.info()).durableOffset;
  for await (const batch of stream.readBatches({ ...range, limit: isLast ? 1 : Infinity, reuse: true })) {
    yield batch.first(batch.countBefore(end));
    if (batch.nextOffset >= end) return;
  }
}

function batches(stream: Stream, { json: _json, followUntil, ...range }: LinesRequest): AsyncIterable<RecordBatch> {
  return stream.readBatches({ ...range, ...(followUntil && { follow: true, signal: followUntil }), reuse: true });
}

async function* lines(stream: Stream, request: LinesRequest): AsyncGenerator<Buffer> {
  const memory = new ByteCollector();
  for await (const batch of batches(stream, request))
    yield request.json ? jsonLinesOf(batch, memory) : valueLinesOf(batch);
}

async function* search(store: Store, { json = false, ...options }: SearchRequest): AsyncGenerator<FoundLines> {
  for await (const group of store.search(options).groups()) {
    const text = json ? `${group.map(searchLineOf).join('\n')}\n` : valuesOf(group);
    yield { text, last: group.at(-1) as SearchRecord };
  }
}

/** As `valueLinesOf`. */
function valuesOf(records: readonly StreamRecord[]): Buffer {
  return Buffer.concat(records.flatMap(({ value }) => (value === null ? [NEWLINE] : [value, NEWLINE])));
}

function feedAccessOf(feed: Feed): FeedAccess {
  return {
    prefix: feed.prefix,
    info: () => feed.info(),
    offsets: () => feed.offsets(),
    changeOffsets: (changes) => changeOffsets(feed, changes),
    async *lines(request) {
      for await (const group of groupsOf(feedBatches(feed, request)))
        yield request.json ? feedLinesOf(group) : valuesOf(group);
    },
    async *places(request) {
      for await (const batch of feedBatches(feed, request)) yield Array.from(batch, ({ position }) => position);
    },
  };
}

async function* feedBatches(
  feed: Feed,
  { json: _json, followUntil, ...range }: FeedLinesRequest,
): AsyncGenerator<FeedBatch> {
  const following = followUntil && { follow: true, signal: followUntil };
  // Without an end, a reader that is slower than the writers would never finish.
  const ending = following ?? { to: Math.min(range.to ?? Infinity, (await feed.info()).nextPosition) };
  yield* feed.readBatches({ ...range, ...ending });
}
