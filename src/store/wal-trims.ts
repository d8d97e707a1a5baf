/** Removes records in a store with a WAL, where some may be in no segment yet. */
import type { WritableStreamState } from '../append/frame-appender.ts';
import { assert } from '../base/assert.ts';
import type { Coordinator, Trimmed } from '../coordinator/coordinator.ts';
import { EmbeddedCoordinator } from '../coordinator/embedded-coordinator.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import type { StoreWriter } from './writer/store-writer.ts';

/** Trims without a flush. No truncation of the stream may be under way. */
export async function trimUnflushed(
  coordinator: Coordinator,
  writer: StoreWriter,
  { streamId, epoch, nextOffset }: WritableStreamState,
  beforeOffset: number,
): Promise<Trimmed> {
  assert(coordinator instanceof EmbeddedCoordinator, 'a store with a WAL has a manifest');
  // A crash must not keep the trim and lose the appends before it. Of a producer's lane only durable frames are known.
  const { memtable, durableEnd } = writer.memoryOf(streamId);
  const position = memtable.positionOf(streamId, nextOffset - 1);
  if (position !== undefined && position >= durableEnd) await writer.lane.whenDurable(position + 1);
  const trimmed = await coordinator.trimUnflushed(streamId, beforeOffset, epoch);
  writer.memoryOf(streamId).memtable.trim(streamId, trimmed.firstOffset);
  return trimmed;
}

/** A deleted stream has no deletion deadline any more, so its unflushed records are kept out of segments. */
export function omitFromFlushes(writer: StoreWriter, { streamId, config }: StreamDescription): void {
  if (config.deletionDeadline === undefined || !writer.assignsOffsets) return;
  const { lane, flush } = writer;
  flush.omitted.add(streamId);
  const forget = (): void => lane.holds.afterFlush(() => flush.omitted.delete(streamId));
  if (lane.hasQueue) lane.drained().then(forget, forget);
  else forget();
}
