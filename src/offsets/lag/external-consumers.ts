/**
 * *External* consumers keep their progress, here called their *position*, outside their stream's tracking. The consumer
 * groups of millrace's Kafka server do so. Only reports of lag include them.
 */
import { finishesWithin } from '../../base/bounded-wait.ts';
import { lagsIn } from './consumer-lag.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { Stream } from '../../stream/stream.ts';
import { rangeOf } from '../../stream/stream-range.ts';
import { consumerOffsets, lagOf, type LogRange, markOvertaken } from '../consumers.ts';
import type { ConsumerList, ConsumerOffset, LagUnit } from '../../stream/stream-offsets.ts';
import { unlessCoded } from '../../coordinator/expiry-markers.ts';

/** The milliseconds that `listWithStored` waits for exact counts of records. */
const PATIENCE = 2_000;

export interface ExternalPosition {
  readonly reference: string;
  /**
   * The offset of the last record that the consumer has finished, or -1 for none. It may lie beyond the stream's end.
   */
  readonly offset: number;
  /**
   * The offset that this consumer last stored in the stream itself, as a copy of its position, or `null`. If the stream
   * has a different offset under that name, the application stored it, and reports show that offset instead.
   */
  readonly mirror: number | null;
}

export interface PositionSource {
  streamIds(): Iterable<number>;
  positions(streamId: number): readonly ExternalPosition[];
}

export class ExternalConsumers {
  source: PositionSource | undefined;
  readonly #context: StreamContext;

  constructor(context: StreamContext) {
    this.#context = context;
  }

  /** The `stored` consumers of a stream, together with the external ones. */
  added(streamId: number, stored: ConsumerOffset[], range: LogRange): ConsumerOffset[] {
    const positions = this.source?.positions(streamId) ?? [];
    if (positions.length === 0) return stored;
    const all = new Map(stored.map((consumer) => [consumer.reference, consumer]));
    for (const { reference, offset: position, mirror } of positions) {
      if ((all.get(reference)?.offset ?? mirror) !== mirror) continue;
      const offset = Math.min(position, range.nextOffset - 1);
      all.set(reference, { reference, offset, lag: lagOf(offset, range) });
    }
    return [...all.values()];
  }

  /**
   * Lists the stream's own and its external consumers, with lags that count the records left to read. HTTP clients get
   * this list with a stream's description, even if they only want to append, so it must not wait for a slow object
   * store. If counting records takes too long, the lags count offsets instead, including those whose records key
   * compaction has removed, and the consumers of `millrace/consume` are left out. The count continues, and later lists
   * use its cached results.
   */
  async listWithStored(stream: Stream): Promise<ConsumerOffset[]> {
    const counting = this.#list('records', stream).then(async (stored) => {
      const all = await this.#context.consumers
        .withWaiting(stream.streamId, stored.consumers, async () => (await stream.info()).records)
        .catch(unlessCoded);
      return all === undefined ? this.#plainOnly(stream, stored) : markOvertaken(all, stored.firstOffset);
    });
    if (await finishesWithin(counting, PATIENCE, this.#context.timers)) return counting;
    return Promise.race([counting, this.#list('offsets', stream).then((stored) => this.#plainOnly(stream, stored))]);
  }

  /**
   * Leaves out the consumers of `millrace/consume`. This is used when their waiting records could not be counted, and a
   * lag without those could make a consumer look finished.
   */
  async #plainOnly({ streamId }: Stream, list: ConsumerList): Promise<ConsumerOffset[]> {
    const { consumers } = this.#context;
    const stored = markOvertaken(list.consumers, list.firstOffset);
    if (!consumers.sourceIds.has(streamId)) return stored;
    const haveStates = await Promise.all(stored.map(({ reference }) => consumers.has(streamId, reference)));
    return stored.filter((_, index) => haveStates[index] === false);
  }

  async #list(unit: LagUnit, stream: Stream): Promise<ConsumerList> {
    const { streamId } = stream;
    const { context, state } = stream.readParts();
    let { consumers, firstOffset } = await consumerOffsets(context, streamId, context.trackers?.of(state));
    if (this.source?.positions(streamId).length) {
      const now = await rangeOf(stream);
      firstOffset = now.firstOffset;
      const range = { firstOffset, nextOffset: now.durableOffset };
      const stored = consumers.map((consumer) => ({ ...consumer, lag: lagOf(consumer.offset, range) }));
      consumers = this.added(streamId, stored, range).sort((left, right) =>
        left.reference < right.reference ? -1 : 1,
      );
    }
    return { consumers: await lagsIn(unit, context, stream, consumers, firstOffset), firstOffset };
  }
}
