/**
 * Reads the offsets and lags of a stream's consumers, together with the stream's log start and end at the same moment.
 *
 * The parameter `references` is the stream's tracker. A read-only store has none, and neither has a stream that is not
 * open. Without a tracker, the offsets are read from storage.
 */
import { ONE_RUN, type TrackedOffsets } from '../coordinator/coordinator.ts';
import { isOvertaken } from '../record/tracking-eviction.ts';
import type { TrackingEntry } from '../record/tracking-format.ts';
import type { DurableEnds, InfoSource } from '../read/stream-info.ts';
import { withoutLosing } from '../read/lost-objects.ts';
import type { ConsumerPosition, StreamReferences } from '../tracking/stream-references.ts';
import { readTracking, type EntriesReader } from '../tracking/tracking-loader.ts';
import type { ConsumerList, ConsumerOffset } from '../stream/stream-offsets.ts';

type Source = Omit<InfoSource, 'tail'> & {
  readonly tail: Pick<DurableEnds, 'durableNextOffset' | 'unflushedTracking'>;
};

export async function consumerPosition(
  source: Source,
  streamId: number,
  references: StreamReferences | undefined,
  reference: string,
): Promise<ConsumerPosition> {
  if (references !== undefined) return references.position(reference);
  const { offsets, firstOffset } = await storedOffsets(source, streamId);
  return { offset: offsets.get(reference), firstOffset };
}

export async function consumerOffsets(
  source: Source,
  streamId: number,
  references: StreamReferences | undefined,
): Promise<ConsumerList> {
  const tracked = await trackedOffsets(source, streamId, references);
  const consumers = lagsOf(tracked).sort((left, right) => (left.reference < right.reference ? -1 : 1));
  return { consumers, firstOffset: tracked.firstOffset };
}

/** Flags the overtaken consumers. Each trim lowers their lag, so they would look healthy without the flag. */
export function markOvertaken(consumers: readonly ConsumerOffset[], firstOffset: number): ConsumerOffset[] {
  return consumers.map((one) => (isOvertaken(one.offset, firstOffset) ? { ...one, overtaken: true } : one));
}

export type LogRange = Pick<TrackedOffsets, 'firstOffset' | 'nextOffset'>;

/**
 * The lag leaves out records below the log start, which cannot be read any more. It is clamped to 0, because
 * `nextOffset` covers only durable records, and a consumer may store the offset of a record that is not durable yet.
 */
export function lagOf(offset: number, { firstOffset, nextOffset }: LogRange): number {
  return Math.max(0, nextOffset - Math.max(offset + 1, firstOffset));
}

export function lagsOf({ offsets, ...range }: TrackedOffsets): ConsumerOffset[] {
  return Array.from(offsets, ([reference, offset]) => ({ reference, offset, lag: lagOf(offset, range) }));
}

export async function trackedOffsets(
  source: Source,
  streamId: number,
  references: StreamReferences | undefined,
  read?: EntriesReader,
): Promise<TrackedOffsets> {
  if (references === undefined) return storedOffsets(source, streamId, read);
  const stored = await source.coordinator.findRuns(streamId, 0, ONE_RUN);
  return references.tracked(() => source.tail.durableNextOffset(streamId, stored));
}

/**
 * Reads the offsets from the segments and, in a read-only store, from the WAL of the process that writes the store. If
 * neither has any, it asks the coordinator.
 */
async function storedOffsets(source: Source, streamId: number, read?: EntriesReader): Promise<TrackedOffsets> {
  const { coordinator, segments, tail } = source;
  const beyond = async (): Promise<{ nextOffset: number; unflushed: readonly TrackingEntry[] }> => {
    const nextOffset = tail.durableNextOffset(streamId, await coordinator.findRuns(streamId, 0, ONE_RUN));
    return { nextOffset, unflushed: tail.unflushedTracking?.(streamId) ?? [] };
  };
  // Both lookups start together, so that they see the same state. Between two turns of the event loop, the coordinator
  // of a read-only store may load the writer's newer commits.
  const [{ state, firstOffset }, { nextOffset, unflushed }] = await withoutLosing(coordinator, () =>
    Promise.all([readTracking(coordinator, segments, streamId, [], read), beyond()]),
  );
  state.apply(unflushed);
  // A store keeps offsets in one place only: in the streams' logs if it has a WAL, and otherwise in the coordinator.
  if (state.offsets.size === 0) return coordinator.trackedOffsets(streamId, { belowStart: true });
  return { offsets: state.offsets, firstOffset, nextOffset };
}
