/** Calls that name an offset of their stream, which earlier calls may be yet to append or to truncate. */
import { forgetStart, unlessCoded } from '../coordinator/expiry-markers.ts';
import type { ConsumerPosition, StreamReferences } from '../tracking/stream-references.ts';
import type { StreamContext } from '../stream/context.ts';
import type { StreamState } from '../stream/tail.ts';
import { whenAssigned } from '../stream/when-assigned.ts';

/** As `whenAssigned` for a consumer's offset, -1 to delete it. It passes the waiting calls that cannot affect it. */
export function changeOffset<T>(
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
export async function deleteConsumer(
  context: StreamContext,
  stream: StreamState,
  references: StreamReferences,
  reference: string,
): Promise<boolean> {
  const [{ consumers, order }, { streamId }] = [context, stream];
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
