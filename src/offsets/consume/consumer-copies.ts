/** Erases the copies of waiting records that a deletion deadline forbids. */
import type { StreamCoordinator } from '../../coordinator/coordinator.ts';
import { pagesOfStreams } from '../../coordinator/select-streams.ts';
import { isIndexName } from '../../record/feed-definition.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { rangeOf } from '../../stream/stream-range.ts';
import type { Stream } from '../../stream/stream.ts';

/** Removes all records of a stream, and has them erased within `deadline`. */
export async function eraseAll(stream: Stream, deadline: number): Promise<void> {
  await shorten(stream, deadline);
  await stream.trim((await rangeOf(stream)).nextOffset);
}

export async function shorten(stream: Stream, deletionDeadline: number): Promise<void> {
  if (deletionDeadline < (stream.config.deletionDeadline ?? Infinity))
    await stream.configure({ deletionDeadline: `${deletionDeadline}ms` });
}

/** Only reads. If the stream of any copy has a deadline, it returns the erasure of all that there are now. */
export async function findErasure(
  coordinator: StreamCoordinator,
  source: StreamDescription,
  copies: Stream,
): Promise<(() => Promise<void>) | undefined> {
  const { firstOffset, nextOffset } = await rangeOf(copies);
  if (nextOffset === 0) return undefined;
  const origins = isIndexName(source.name) ? await originsOf(copies, nextOffset) : [source.streamId];
  let deadline = Infinity;
  // After the range: once somebody has cleared the deadline, later copies are needed.
  for await (const page of pagesOfStreams(coordinator, origins))
    for (const { config } of page) deadline = Math.min(deadline, config.deletionDeadline ?? Infinity);
  if (deadline === Infinity) return undefined;
  return async () => {
    // Also for the copies that are trimmed, but still on disk.
    await shorten(copies, deadline);
    if (firstOffset < nextOffset) await copies.trim(nextOffset);
  };
}

/** The ids of the streams that the copies before `to` were made of. */
async function originsOf(copies: Stream, to: number): Promise<number[]> {
  const ids = new Set<number>();
  for await (const batch of copies.readBatches({ to, onTrimmed: 'skip' }))
    for (const { headers } of batch) for (const [, id] of headers) ids.add(Number(String(id)));
  return [...ids];
}
