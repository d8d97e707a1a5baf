/**
 * Erases the copies that `millrace/consume` made of waiting records. A stream's `deletionDeadline` promises that
 * removed records leave the disk within that time, so its records must have no copies in another stream, which would
 * outlive their removal.
 */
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

/** Lowers the stream's deletion deadline to the given milliseconds, unless it is already as short. */
export async function shorten(stream: Stream, deletionDeadline: number): Promise<void> {
  if (deletionDeadline < (stream.config.deletionDeadline ?? Infinity))
    await stream.configure({ deletionDeadline: `${deletionDeadline}ms` });
}

/**
 * Checks whether any of the copies came from a stream that has a deletion deadline. If so, returns a function that
 * erases all copies that exist now. The check itself changes nothing.
 */
export async function findErasure(
  coordinator: StreamCoordinator,
  source: StreamDescription,
  copies: Stream,
): Promise<(() => Promise<void>) | undefined> {
  const { firstOffset, nextOffset } = await rangeOf(copies);
  if (nextOffset === 0) return undefined;
  const origins = isIndexName(source.name) ? await originsOf(copies, nextOffset) : [source.streamId];
  let deadline = Infinity;
  // The deadlines are read after the range of the copies. In the other order, somebody could clear the deadline in
  // between, and the range would include copies that a consumer has rightly made since and still needs.
  for await (const page of pagesOfStreams(coordinator, origins))
    for (const { config } of page) deadline = Math.min(deadline, config.deletionDeadline ?? Infinity);
  if (deadline === Infinity) return undefined;
  return async () => {
    // Set the deadline even if there is nothing to trim, because copies that were trimmed earlier may still be on disk.
    await shorten(copies, deadline);
    if (firstOffset < nextOffset) await copies.trim(nextOffset);
  };
}

/** Returns the ids of the streams from which the copies below the offset `to` were taken. */
async function originsOf(copies: Stream, to: number): Promise<number[]> {
  const ids = new Set<number>();
  for await (const batch of copies.readBatches({ to, onTrimmed: 'skip' }))
    for (const { headers } of batch) for (const [, id] of headers) ids.add(Number(String(id)));
  return [...ids];
}
