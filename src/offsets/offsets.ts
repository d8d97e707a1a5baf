/**
 * Consumer offsets. A consumer stores the offset of the last record that it has finished, perhaps after every record.
 * Writing each call would crowd out the records, so offsets are buffered and only each consumer's latest one is
 * written. A *step back* stores a lower offset than the consumer has. A consumer's *lag* is how much of the stream lies
 * after its offset.
 *
 * Every call of a `Stream` on its offsets begins here. A feed keeps its consumers in its *index*, a hidden stream.
 * Unless the store is read-only, each *open* stream, one whose state is in memory, gets a *tracker* when it needs one.
 * The tracker buffers the stream's offsets and also knows its publishers' last ids. The parts are:
 *
 * - `wal`: the tracker of a store with a WAL. It writes tracking into the stream's *log*, that is, along with its
 *   records through the ring and the WAL into segments, as *deltas* (the changes) and *snapshots* (the whole state). A
 *   delta is made of *frames*, the unit in which anything enters the ring. A snapshot that is due is taken when a *slot
 *   generation*, one use of a slot from its first frame to its sealing, ends.
 * - `diskless`: the tracker of a store without a WAL. It writes offsets to the coordinator. In both folders, a *batch*
 *   is a `store.batch()`: appends and offsets that its method `commit` stores atomically. Its *judge* decides whether
 *   its conditions hold, such as that a stream ends at an expected offset. A flush *commits* by registering its segment
 *   with the coordinator, which without a WAL also applies the segment's batches and last ids.
 * - `lag`: counts how far consumers are behind, for lists and metrics.
 * - `consume`: looks after the two hidden streams of each consumer of `millrace/consume`, which passes records to the
 *   user's *handler* function and retries those that fail. The consumer's *state* stream ends with a *summary* of its
 *   progress. Its *copies* stream holds copies of its *waiting* records, which lie at or below its offset but are not
 *   finished. Its *source* is the stream or feed that it reads. A *move* is an offset that somebody else stores under
 *   its name. A *dead letter* is a record that it gave up on.
 *
 * Storing an offset takes these steps:
 *
 * 1. The call waits for earlier calls on the stream that could affect it, such as a truncation.
 * 2. The offset is checked against the stream's end, and is refused if it would move a running consumer of
 *    `millrace/consume` (see `OffsetGuards` and `judgeMove`).
 * 3. The tracker buffers the offset, and the call resolves.
 * 4. The tracker starts to write its buffer within the option `tracking.maxInterval` (5 s by default). It also writes
 *    it on `store.flush()`, at close and at exit.
 *
 * These invariants hold:
 *
 * - The changes to one consumer take effect in the order of their calls, inside and outside batches.
 * - A crash may lose a step forward, which only repeats records. A step back or a deletion is durable before its call
 *   resolves, and so is any offset stored with `durable`. A diskless store recognises a step back only by the offsets
 *   that it has last seen, so it can miss one after another process has written, or in an outage.
 * - No stored offset lies beyond the stream's last record, so a truncation lowers offsets.
 * - A trim keeps the offsets of overtaken consumers. These offsets are *evicted*, or deleted, only when the stream has
 *   too many consumers.
 */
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
  /** This is a function because the context holds this object, and so is created after it. */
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
   * Looks up one consumer's offset in a shared store. The coordinator can only list all offsets of a stream, so
   * consumers that start at the same time share one listing. `tracked` returns a listing that includes this process's
   * buffered offsets, or `undefined` in a read-only store.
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

/** `referencesOf` returns the stream's tracker. It throws if the store accepts no more offsets, as after `close()`. */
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
    // `order.block` makes later calls on a stream wait until the function that it returns is called, and `close()`
    // waits for that too. So blocking the dummy stream `{}` delays only `close()`, until the move is recorded.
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

/**
 * In a diskless store, refreshes the tracker's listing of the coordinator's offsets. If the store is shared, it also
 * checks whether storing this offset would move a consumer of `millrace/consume`. Rejects if another process is running
 * that consumer. Resolves with `'durable'` if the consumer exists but is not running: another process may start it at
 * any time and must then see the offset, so the offset has to be written at once. Both steps are skipped in an outage,
 * and while this process has an unwritten offset of the consumer. The list of the consumers that exist may be up to
 * `tracking.maxInterval` old.
 */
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

/**
 * Runs `call`, which changes a consumer's offset, after the earlier calls on the stream that could affect it: for
 * example, one that has yet to append or to truncate the record at `offset`. If there is no such call, `call` runs at
 * once, ahead of other waiting calls. A deletion passes -1 as `offset`.
 */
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

/**
 * Deletes a consumer's offset and, for a consumer of `millrace/consume`, its hidden streams. Returns whether the
 * consumer had either.
 */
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

/**
 * Returns whether the consumer had an offset. The tracker gets the deletion before anything is awaited, so that the
 * deletion stays in call order with the consumer's other changes.
 */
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
  // A diskless store writes the deletion even if it finds no offset. Another process may still have an older offset in
  // its buffer, and the deletion must win over that.
  if ('then' in position) {
    const check = position.then((at) => void admit(at));
    await references.store(reference, undefined, true, check);
  } else if (admit(position)) await references.store(reference, undefined, true);
  const hadOffset = (await position).offset !== undefined;
  await forgetStart(context.coordinator, streamId, reference).catch(unlessCoded);
  return hadOffset;
}
