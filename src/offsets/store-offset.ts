/** Stores a consumer's offset. Only a step forward may be buffered, because a move must not be lost. */
import { beyondLast } from '../errors/offset-checks.ts';
import { runningConsumer } from './consume/offset-guards.ts';
import type { StreamReferences } from '../tracking/stream-references.ts';
import type { StreamContext } from '../stream/context.ts';
import { changeOffset } from './named-offsets.ts';
import type { StreamState } from '../stream/tail.ts';
import type { OffsetCall } from '../stream/stream-offsets.ts';

/** `referencesOf` throws once the store takes no offsets. */
export async function storeOffset(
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
