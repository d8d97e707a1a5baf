/** Reads a feed: the records that the entries of its index point at, as far as they still exist. */
import { selectStreams } from '../../coordinator/select-streams.ts';
import { readBatchesFrom } from '../../read/batch-cursor.ts';
import { Halt } from '../../read/halt.ts';
import { FeedEntries } from '../../record/feed-entries.ts';
import { readEntries } from '../../record/feed-page.ts';
import type { StreamContext } from '../context.ts';
import type { FeedIndex } from './feed-index.ts';
import type { FeedReadOptions, FeedRecord } from './read-options.ts';

export interface ReadFeed {
  readonly name: string;
  readonly index: FeedIndex;
  /** Throws once the store is closed or the feed deleted. */
  check(): void;
  storedPosition(reference: string): Promise<number | undefined>;
  /** Told that the reader is given records up to `nextPosition`. */
  reached(nextPosition: number): void;
}

export async function* readFeed(
  context: StreamContext,
  feed: ReadFeed,
  { from = 'first', to = Infinity, limit = Infinity, follow, signal }: FeedReadOptions,
): AsyncGenerator<FeedRecord> {
  let next = typeof from === 'number' ? from : from === 'next' ? await feed.index.end() : 0;
  if (typeof from === 'object') next = ((await feed.storedPosition(from.reference)) ?? -1) + 1;
  const halt = new Halt();
  const watch = feed.index.watch(() => halt.follower.wake());
  signal?.addEventListener('abort', () => halt.set());
  try {
    for (let left = limit; left > 0 && next < to;) {
      signal?.throwIfAborted();
      halt.follower.look();
      const { pages, nextPosition } = await feed.index.pages(next, 4_096);
      for (const page of pages) {
        const entries = new FeedEntries();
        let first = page.nextPosition - readEntries(page.bytes, entries);
        for (let index = 0; index < entries.length; first += entries.count(index++)) {
          for await (const record of recordsOf(context, entries, index, first)) {
            if (record.position >= to || left === 0) return;
            if (record.position < next) continue;
            left -= 1;
            yield record;
          }
        }
      }
      if (nextPosition > next) next = nextPosition;
      else if (follow !== true) return;
      else if (!(await watch.has(next))) await halt.follower.sleep();
    }
  } finally {
    watch.close();
  }
}

async function* recordsOf(
  context: StreamContext,
  entries: FeedEntries,
  index: number,
  position: number,
): AsyncGenerator<FeedRecord> {
  const [stream] = await selectStreams(context.coordinator, { streamIds: [entries.streamId(index)] });
  if (stream === undefined) return;
  const offset = entries.firstOffset(index);
  const start = { offset, epoch: 0, exact: false, firstOffset: 0 };
  for await (const batch of readBatchesFrom(context, stream, start, { onTrimmed: 'skip' }, new Halt())) {
    for (const record of batch) {
      if (record.offset >= offset + entries.count(index) || record.epoch > entries.epoch(index)) return;
      const { timestamp, key, value, headers, epoch } = record;
      const place = { position: position + record.offset - offset, stream: stream.name, offset: record.offset };
      yield { ...place, timestamp, key, value, headers, epoch };
    }
  }
}
