/** The consumer offsets of a store's streams and feeds: every call of a `Stream` on them begins here. */
import type { TrackedOffsets } from '../coordinator/coordinator.ts';
import { forgetStart, unlessCoded } from '../coordinator/expiry-markers.ts';
import type { SharedLookups } from '../coordinator/shared-lookups.ts';
import { beyondLast } from '../errors/offset-checks.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import type { StreamContext } from '../stream/context.ts';
import type { ConsumerList, ConsumerOffset, LagUnit, OffsetCall, StreamOffsets } from '../stream/stream-offsets.ts';
import type { StreamState } from '../stream/tail.ts';
import { whenAssigned } from '../stream/when-assigned.ts';
import { checkReference } from '../tracking/reference.ts';
import type { ConsumerPosition, StreamReferences } from '../tracking/stream-references.ts';
import { runningConsumer } from './consume/offset-guards.ts';
import { consumerOffsets, consumerPosition, markOvertaken } from './consumers.ts';
import { lagsIn } from './lag/consumer-lag.ts';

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

/** `referencesOf` throws once the store takes no offsets. */
async function storeOffset(
  context: StreamContext,
  stream: StreamState,
  referencesOf: () => StreamReferences,
  call: OffsetCall,
): Promise<void> {
  const { reference, offset, durable } = call;
  const { consumers, order, tail } = context;
  const { streamId } = stream;
  if (consumers.guards.ignores(streamId, reference, offset)) return;
  const checkEnd = (end: number): void => {
    if (offset >= end) throw beyondLast(stream.name, offset, end - 1);
  };
  const admit = (): Promise<void> | undefined => {
    context.offsetStored(streamId, reference, offset);
    // Closing waits for every hold.
    return consumers.moves.note(streamId, reference)?.finally(order.block({}));
  };
  await changeOffset(context, stream, reference, offset, () => {
    const references = referencesOf();
    const end = tail.endBeyond(stream, offset);
    if (typeof end !== 'number') {
      const check = Promise.all([end.then(checkEnd), judgeMove(context, stream, references, call)]);
      return references.store(
        reference,
        offset,
        durable,
        check.then(([, verdict]) => admit()?.then(() => verdict) ?? verdict),
      );
    }
    checkEnd(end);
    const flagged = admit();
    const stored = references.store(reference, offset, durable);
    return flagged === undefined ? stored : Promise.all([flagged, stored]).then(() => undefined);
  });
}

/** Another process may start a consumer of `millrace/consume` at any time, or run it now. */
export function judgeMove(
  context: StreamContext,
  { streamId, name }: Pick<StreamState, 'streamId' | 'name'>,
  references: StreamReferences,
  { reference, offset }: Omit<OffsetCall, 'durable'>,
): Promise<'durable' | undefined> | undefined {
  const { consumers, shared, order } = context;
  const found = references.refresh?.(reference, async () => (shared ? consumers.findAll(streamId) : undefined));
  const verdict = found?.then(async (hasState) => {
    if (hasState?.(reference) !== true) return undefined;
    if (await consumers.runsElsewhere(context, streamId, reference)) throw runningConsumer(name, reference, offset);
    return 'durable' as const;
  });
  return verdict?.finally(order.block({}));
}

/** As `whenAssigned` for a consumer's offset, -1 to delete it. It passes the waiting calls that cannot affect it. */
function changeOffset<T>(
  context: StreamContext,
  stream: StreamState,
  reference: string,
  offset: number,
  call: () => Promise<T>,
): Promise<T> {
  if (!context.tail.isUnassigned(stream, offset) && !context.order.blocksOffset(stream, reference, offset))
    return call();
  return whenAssigned(context, stream, offset, call, (other) => other === reference);
}

/** Deletes its offset, and its state if it is one of `millrace/consume`. Returns whether it had either. */
async function deleteConsumer(
  context: StreamContext,
  stream: StreamState,
  references: StreamReferences,
  reference: string,
): Promise<boolean> {
  const { consumers, order } = context;
  const { streamId } = stream;
  const release = consumers.areKnown ? order.block(stream, (other) => other === reference) : undefined;
  try {
    const hadOffset = await deleteOffset(context, references, streamId, reference);
    return (
      (await consumers.forget(streamId, reference, async () => references.store(reference, undefined, true))) ||
      hadOffset
    );
  } finally {
    release?.();
  }
}

/** Returns whether the consumer had an offset. The deletion keeps its place among the reference's changes. */
async function deleteOffset(
  context: StreamContext,
  references: StreamReferences,
  streamId: number,
  reference: string,
): Promise<boolean> {
  const isBatched = references.isBatched(reference);
  const admit = ({ offset }: ConsumerPosition): boolean => {
    if (offset === undefined && !isBatched) return false;
    context.offsetStored(streamId, reference, undefined);
    return true;
  };
  const position = references.position(reference);
  // Another process may have buffered an offset, which the deletion supersedes.
  if ('then' in position) {
    const check = position.then((at) => void admit(at));
    await references.store(reference, undefined, true, check);
  } else if (admit(position)) await references.store(reference, undefined, true);
  const hadOffset = (await position).offset !== undefined;
  await forgetStart(context.coordinator, streamId, reference).catch(unlessCoded);
  return hadOffset;
}
