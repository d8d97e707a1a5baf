/** How far the consumers of a stream are, and how far behind: offsets and the end of the stream are of one moment. */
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

/** `references` is absent in a read-only store. */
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

/** `references` is absent in a read-only store. */
export async function consumerOffsets(
  source: Source,
  streamId: number,
  references: StreamReferences | undefined,
): Promise<ConsumerList> {
  const tracked = await trackedOffsets(source, streamId, references);
  const consumers = lagsOf(tracked).sort((left, right) => (left.reference < right.reference ? -1 : 1));
  return { consumers, firstOffset: tracked.firstOffset };
}

/** The lag of an overtaken consumer falls with each trim, so it would look healthy without a flag. */
export function markOvertaken(consumers: readonly ConsumerOffset[], firstOffset: number): ConsumerOffset[] {
  return consumers.map((one) => (isOvertaken(one.offset, firstOffset) ? { ...one, overtaken: true } : one));
}

export type LogRange = Pick<TrackedOffsets, 'firstOffset' | 'nextOffset'>;

/** Records below the log start cannot be read any more. An offset may be stored before its record is durable. */
export function lagOf(offset: number, { firstOffset, nextOffset }: LogRange): number {
  return Math.max(0, nextOffset - Math.max(offset + 1, firstOffset));
}

export function lagsOf({ offsets, ...range }: TrackedOffsets): ConsumerOffset[] {
  return Array.from(offsets, ([reference, offset]) => ({ reference, offset, lag: lagOf(offset, range) }));
}

/** `references` is absent in a read-only store, and for a stream that is not open. */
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

/** What the segments and a followed WAL say, or else the coordinator. */
async function storedOffsets(source: Source, streamId: number, read?: EntriesReader): Promise<TrackedOffsets> {
  const { coordinator, segments, tail } = source;
  const beyond = async (): Promise<{ nextOffset: number; unflushed: readonly TrackingEntry[] }> => {
    const nextOffset = tail.durableNextOffset(streamId, await coordinator.findRuns(streamId, 0, ONE_RUN));
    return { nextOffset, unflushed: tail.unflushedTracking?.(streamId) ?? [] };
  };
  // Both are asked in one turn: between turns a read-only coordinator may take in what another process has committed.
  const [{ state, firstOffset }, { nextOffset, unflushed }] = await withoutLosing(coordinator, () =>
    Promise.all([readTracking(coordinator, segments, streamId, [], read), beyond()]),
  );
  state.apply(unflushed);
  // A store without a WAL has no tracking in its log, and one with a WAL has none with the coordinator.
  if (state.offsets.size === 0) return coordinator.trackedOffsets(streamId, { belowStart: true });
  return { offsets: state.offsets, firstOffset, nextOffset };
}
