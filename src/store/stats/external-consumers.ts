/** Consumers whose positions are kept outside their streams, such as Kafka groups. Only lag reports see them. */
import { lagsIn } from '../../stream/consumer-lag.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { Stream } from '../../stream/stream.ts';
import { rangeOf } from '../../stream/stream-range.ts';
import { type ConsumerOffset, lagOf, type LogRange } from '../../tracking/consumers.ts';

export interface ExternalPosition {
  readonly reference: string;
  /** The last record that it is done with; -1 for none. May lie beyond the end. */
  readonly offset: number;
  /** What it last stored in the stream. Any other offset there is the application's, and is reported instead. */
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

  /** As `stream.lags()`, with the external consumers. */
  async listWithStored(stream: Stream): Promise<ConsumerOffset[]> {
    const { streamId } = stream;
    const stored = await stream.lags();
    if (!this.source?.positions(streamId).length) return stored;
    const { firstOffset, durableOffset: nextOffset } = await rangeOf(stream);
    const range = { firstOffset, nextOffset };
    const uncounted = stored.map((consumer) => ({ ...consumer, lag: lagOf(consumer.offset, range) }));
    const all = await lagsIn('records', this.#context, stream, this.added(streamId, uncounted, range));
    return all.sort((left, right) => (left.reference < right.reference ? -1 : 1));
  }
}
