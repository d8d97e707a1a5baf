/**
 * Finds the timestamp of a consumer's oldest unread record. Timestamps are cached until a different record may have
 * become the oldest unread one. A waiting record of `millrace/consume` counts as unread, as it does in the lag.
 */
import { lru } from '../../base/lru.ts';
import { ONE_RUN } from '../../coordinator/coordinator.ts';
import { readBatchesFrom } from '../../read/cursor.ts';
import { Halt } from '../../read/halt.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { Feed } from '../../feeds/feed.ts';
import { SMALLEST_READ } from '../../stream/range-read.ts';
import type { ConsumerOffset } from '../../stream/stream-offsets.ts';
import type { OldestWaiting } from './oldest-waiting.ts';

const KNOWN_MAX = 10_000;

/** Resolves with `undefined` if none of the consumer's unread records can still be read. */
export type UnreadTime = (consumer: ConsumerOffset) => Promise<number | undefined>;

/**
 * Both methods take `end`, the offset or position up to which the lags were counted. The cache key includes
 * `end - lag`. An append raises both numbers and leaves the key unchanged. The removal of an unread record lowers only
 * the lag, so the timestamp is read again.
 */
export class UnreadTimes {
  readonly #context: StreamContext;
  readonly #waiting: OldestWaiting;
  readonly #known = lru<string, number>(KNOWN_MAX);

  constructor(context: StreamContext, waiting: OldestWaiting) {
    this.#context = context;
    this.#waiting = waiting;
  }

  inStream({ streamId, name }: StreamDescription, end: number): UnreadTime {
    const { coordinator, shared, tail } = this.#context;
    const target = { streamId, name, readBytes: SMALLEST_READ.readBytes };
    return this.#withWaiting(streamId, async ({ offset, lag }) => {
      // A truncation lets other records take the same offsets, so the key includes the coordinator's epoch and the
      // number of truncations that are not flushed yet, which that epoch lacks. A shared store is never truncated, and
      // skips the query for the epoch.
      const stored = shared ? undefined : await coordinator.findRuns(streamId, 0, ONE_RUN);
      const history = `${stored?.epoch} ${tail.unflushed.truncations(streamId, Infinity).count}`;
      return this.#remembered(`${streamId} ${history} ${offset} ${end - lag}`, async () => {
        const { firstOffset, epoch } = stored ?? (await coordinator.findRuns(streamId, 0, ONE_RUN));
        const start = { offset: Math.max(offset + 1, firstOffset), firstOffset, epoch, exact: false };
        for await (const batch of readBatchesFrom(this.#context, target, start, { limit: 1, reuse: true }, new Halt()))
          return batch.timestamp(0);
        return undefined;
      });
    });
  }

  inFeed(feed: Feed, end: number): UnreadTime {
    return this.#withWaiting(feed.target.streamId, ({ offset, lag }) =>
      this.#remembered(`${feed.target.streamId} ${offset} ${end - lag}`, async () => {
        for await (const { timestamp } of feed.read({ from: offset + 1, limit: 1 })) return timestamp;
        return undefined;
      }),
    );
  }

  /** `timeAfter` finds the timestamp of the first record after an offset. */
  #withWaiting(sourceId: number, timeAfter: UnreadTime): UnreadTime {
    return async (consumer) => {
      const oldest = consumer.waiting ? await this.#waiting.of(sourceId, consumer.reference) : undefined;
      // A consumer whose offset was moved back drops the waiting records after that offset at its next start.
      if (oldest === undefined || oldest.place > consumer.offset) return timeAfter(consumer);
      return oldest.timestamp ?? timeAfter({ ...consumer, offset: oldest.place - 1 });
    };
  }

  async #remembered(key: string, read: () => Promise<number | undefined>): Promise<number | undefined> {
    const timestamp = this.#known.get(key) ?? (await read());
    if (timestamp !== undefined) this.#known.set(key, timestamp);
    return timestamp;
  }
}
