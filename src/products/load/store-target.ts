/** A store that this process opens: in a directory, or shared. */
import { finishesWithin } from '../../base/bounded-wait.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { systemTimers } from '../../base/timers.ts';
import { openOrMake } from '../command/open-existing.ts';
import { openShared, type PlaceOptions } from '../command/open-place.ts';
import { usageError } from '../command/usage.ts';
import { invalid } from '../../errors/argument-checks.ts';
import type { CompactionOptions, Store, Stream } from '../../index.ts';
import { hasWal } from '../../internal.ts';
import { STREAM_NAME_BYTES_MAX } from '../../limits/limits.ts';
import type { Warn } from '../../text/input-forms.ts';
import type { LoadSettings } from './settings.ts';
import { idOf } from './stamp.ts';
import { type Appender, appending, type Source, STREAM_PREFIX, type Target, type TargetStream } from './targets.ts';

const CLOSE_LIMIT = 30_000;
const EAGER_COMPACTION: CompactionOptions = {
  interval: 500,
  minFirstGenerationAge: 1_000,
  maxFirstGenerationAge: 3_000,
  deleteGrace: 2_000,
};

/** Makes the store where there is none. A guest's store may hold other streams. */
export async function openDirectoryTarget(dir: string, settings: LoadSettings, isGuest: boolean): Promise<Target> {
  const { eagerCompaction, slots, slotBytes, preallocate } = settings;
  const wal = { ...(slots !== undefined && { slots }), ...(slotBytes !== undefined && { slotBytes }), preallocate };
  const store = await openOrMake({ dir, wal, ...(eagerCompaction && { compaction: EAGER_COMPACTION }) });
  try {
    if (!isGuest) await refuseOthers(store, dir);
    if (!hasWal(dir) && (preallocate || (slots ?? slotBytes) !== undefined)) {
      throw usageError(`the store in ${dir} is diskless: omit --slots, --slot-bytes and --preallocate`);
    }
    return targetOf(store);
  } catch (error) {
    await store.close();
    throw error;
  }
}

export async function openSharedTarget(place: PlaceOptions, inline: boolean, warn: Warn): Promise<Target> {
  const made = (schema: string): void => warn(`there was no store in schema ${schema}: created a new one`);
  const store = await openShared(place, { diskless: { inline } }, made);
  // A diskless store waits for the end of an outage, which must not hold back the result.
  const close = async (): Promise<void> => {
    if (await finishesWithin(store.close(), CLOSE_LIMIT, systemTimers, { keepAlive: true })) return;
    warn('the store has not closed: it still waits for its database or its objects');
  };
  return { ...targetOf(store), close };
}

/** A mistyped path must not fill somebody's store with records that say nothing. */
async function refuseOthers(store: Store, dir: string): Promise<void> {
  // Names with the prefix are adjacent: any other is the first of all, or follows the last that they can be.
  const after = STREAM_PREFIX + '\uffff'.repeat(STREAM_NAME_BYTES_MAX);
  const candidates = [...(await store.streams({ limit: 1 })), ...(await store.streams({ after, limit: 1 }))];
  const other = candidates.find(({ name }) => !name.startsWith(STREAM_PREFIX));
  if (other === undefined) return;
  throw invalid(
    `${dir} holds the stream ${JSON.stringify(other.name)}, which no load test created: use another directory, ` +
      'or pass --prefix to write to new streams in this one',
  );
}

function targetOf(store: Store): Target {
  const streams: Stream[] = [];
  return {
    stream: async (name, options) => {
      const stream = await store.stream(name, { ifNew: options });
      // An earlier test without keys may have left it.
      if (options.cleanup === 'compact' && stream.config.cleanup !== 'compact') await stream.configure(options);
      streams.push(stream);
      return streamOf(stream);
    },
    deleteStream: (name) => store.deleteStream(name),
    ownStreams: async () => {
      const sources: Source[] = [];
      await sideBySide(streams, async (stream) => {
        const { name, durableOffset, storedBytes } = await stream.info();
        sources.push({ name, end: durableOffset, storedBytes, consumers: await stream.lags() });
      });
      return sources;
    },
    feeds: () => store.feeds(),
    feed: async (name) => {
      const feed = await store.feed(name);
      const { nextPosition, storedBytes } = await feed.info();
      return { name, end: nextPosition, storedBytes, consumers: await feed.offsets() };
    },
    stats: () => store.stats(),
    threadAccess: async () => ({ handle: await store.producer() }),
    close: () => store.close(),
  };
}

async function streamOf(stream: Stream): Promise<TargetStream> {
  const nextOffset = async (): Promise<number> => (await stream.info()).nextOffset;
  const startOffset = await nextOffset();
  return {
    name: stream.name,
    startOffset,
    isCompacted: stream.config.cleanup === 'compact',
    nextOffset,
    appender: async (publisher) => (publisher === undefined ? appending(stream) : publishing(stream, publisher)),
    async *read(follow, signal) {
      // Key compaction and retention may be faster than a reader that has fallen behind.
      for await (const batch of stream.readBatches({ from: startOffset, follow, onTrimmed: 'skip', signal })) {
        const ids: number[] = [];
        for (let index = 0; index < batch.length; index += 1) ids.push(idOf(batch.record(index)));
        yield { ids, offsets: ids.map((_, index) => batch.offset(index)), nextOffset: batch.nextOffset };
      }
    },
  };
}

/** Ids go on where an earlier test ended. */
async function publishing(stream: Stream, reference: string): Promise<Appender> {
  const publisher = stream.publisher(reference);
  let nextId = ((await publisher.lastPublishingId()) ?? -1) + 1;
  return async (call) => {
    const [first] = await publisher.appendMany(call.records().map((record) => ({ publishingId: nextId++, ...record })));
    return first?.offset ?? [];
  };
}
