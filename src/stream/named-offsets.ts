/** Calls that name an offset of their stream, which earlier calls may be yet to append or to cut. */
import type { TrackedStream } from '../tracking/trackers.ts';
import { visibleOffset } from '../tracking/consumers.ts';
import type { ConsumerPosition, StreamReferences } from '../tracking/stream-references.ts';
import type { AffectsOffset } from './call-order.ts';
import type { StreamContext } from './context.ts';

/** Makes the call in its turn, and after the appends that wait for room if it names one of their records. */
export function whenAssigned<T>(
  context: StreamContext,
  stream: TrackedStream,
  offset: number,
  call: () => Promise<T>,
  affects?: AffectsOffset,
): Promise<T> {
  const inTurn = (): Promise<T> => {
    if (!context.assignsOffsets || isAssigned(context, stream, offset)) return call();
    const lane = context.writer();
    if (offset >= stream.nextOffset + lane.queuedRecordsOf(stream)) return call();
    return context.order.after(stream, lane.drained(), call, affects);
  };
  return context.order.run([stream], inTurn, { affects });
}

/** As `whenAssigned` for a consumer's offset, -1 to delete it. It passes the waiting calls that cannot affect it. */
export function changeOffset<T>(
  context: StreamContext,
  stream: TrackedStream,
  reference: string,
  offset: number,
  call: () => Promise<T>,
): Promise<T> {
  const isFree = !context.assignsOffsets || isAssigned(context, stream, offset);
  if (isFree && !context.order.holdsOffset(stream, reference, offset)) return call();
  return whenAssigned(context, stream, offset, call, (other) => other === reference);
}

/** Returns whether the consumer was visible. The deletion keeps its place among the reference's changes. */
export async function deleteConsumer(
  context: StreamContext,
  references: StreamReferences,
  {
    streamId,
    reference,
    durable,
  }: { readonly streamId: number; readonly reference: string; readonly durable: boolean },
): Promise<boolean> {
  const isBatched = references.isBatched(reference);
  const admit = ({ offset }: ConsumerPosition): boolean => {
    if (offset === undefined && !isBatched) return false;
    context.offsetStored(streamId, reference, undefined);
    return true;
  };
  const position = references.position(reference);
  if ('then' in position) await references.store(reference, undefined, durable, position.then(admit));
  else if (admit(position)) await references.store(reference, undefined, durable);
  return visibleOffset(await position) !== undefined;
}

function isAssigned(context: StreamContext, stream: TrackedStream, offset: number): boolean {
  // Whoever was told of a record by a producer in another thread may be here before this thread was woken.
  if (offset >= stream.nextOffset) context.look(stream.streamId);
  return offset < stream.nextOffset;
}
