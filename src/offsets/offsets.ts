/** The consumer offsets of a store's streams and feeds: every call of a `Stream` on them begins here. */
import type { TrackedOffsets } from '../coordinator/coordinator.ts';
import type { SharedLookups } from '../coordinator/shared-lookups.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import type { StreamContext } from '../stream/context.ts';
import type { ConsumerList, ConsumerOffset, LagUnit, OffsetCall, StreamOffsets } from '../stream/stream-offsets.ts';
import type { StreamState } from '../stream/tail.ts';
import { checkReference } from '../tracking/reference.ts';
import type { ConsumerPosition, StreamReferences } from '../tracking/stream-references.ts';
import { consumerOffsets, consumerPosition, markOvertaken } from './consumers.ts';
import { lagsIn } from './lag/consumer-lag.ts';
import { changeOffset, deleteConsumer } from './named-offsets.ts';
import { storeOffset } from './store-offset.ts';

export class Offsets implements StreamOffsets {
  /** A function, because the context in turn holds this object. */
  readonly #context: () => StreamContext;

  constructor(context: () => StreamContext) {
    this.#context = context;
  }

  store(stream: StreamState, referencesOf: () => StreamReferences, call: OffsetCall): Promise<void> {
    return storeOffset(this.#context(), stream, referencesOf, call);
  }

  delete(stream: StreamState, referencesOf: () => StreamReferences, reference: string): Promise<boolean> {
    const context = this.#context();
    return changeOffset(context, stream, reference, -1, () =>
      deleteConsumer(context, stream, referencesOf(), reference),
    );
  }

  position(stream: StreamState, reference: string): Promise<ConsumerPosition> {
    const context = this.#context();
    return consumerPosition(context, stream.streamId, context.trackers?.of(stream), reference);
  }

  /**
   * A coordinator lists the offsets of all consumers at once: those that start together share one listing. `tracked`
   * lists them with what this process has not written yet, unless the store is read-only.
   */
  async sharedOffset(
    streamId: number,
    reference: string,
    lookups: SharedLookups,
    tracked: () => Promise<TrackedOffsets> | undefined,
  ): Promise<number | undefined> {
    checkReference(reference);
    const list = async (): Promise<TrackedOffsets> =>
      tracked() ?? this.#context().coordinator.trackedOffsets(streamId, { belowStart: true });
    return (await lookups.share(`${streamId}:offsets`, list)).offsets.get(reference);
  }

  stored(stream: StreamState): Promise<ConsumerList> {
    const context = this.#context();
    return consumerOffsets(context, stream.streamId, context.trackers?.of(stream));
  }

  async list(
    stream: StreamState,
    description: StreamDescription,
    unit: LagUnit,
    wholeLag: () => Promise<number>,
  ): Promise<ConsumerOffset[]> {
    const context = this.#context();
    const { consumers, firstOffset } = await this.stored(stream);
    const stored = await lagsIn(unit, context, description, consumers, firstOffset);
    return markOvertaken(await context.consumers.withWaiting(stream.streamId, stored, wholeLag), firstOffset);
  }
}
