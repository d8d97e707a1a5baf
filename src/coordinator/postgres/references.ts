/** Consumers and publishers of stores without a WAL. */
import { isEvictionMarker } from '../../record/tracking-eviction.ts';
import { storeOffsets } from '../commands/offset-commands.ts';
import type { PublisherMark, TrackedOffsets } from '../coordinator.ts';
import { change } from './change.ts';
import type { Database } from './database.ts';
import type { ConsumerRecord, PublisherRecord, StreamRecord } from './records.ts';
import { notFound, storableId } from './stream-queries.ts';

/** A row of nulls stands for a stream that has none. */
type OrNulls<Row> = Row | { readonly [Column in keyof Row]: null };

type ConsumerOfStream = Pick<StreamRecord, 'first_offset' | 'next_offset'> &
  OrNulls<Pick<ConsumerRecord, 'reference' | 'stored_offset'>>;

export function keepOffsets(
  database: Database,
  streamId: number,
  offsets: ReadonlyMap<string, number | undefined>,
): Promise<void> {
  return change(
    database,
    async (loader) => {
      await loader.lockStreams([streamId]);
      if (loader.excerpt.lockedStreams.has(streamId)) await loader.loadConsumers(streamId);
    },
    (state) => storeOffsets(state, streamId, offsets),
  );
}

export async function trackedOffsets(
  database: Database,
  streamId: number,
  belowStart: boolean,
): Promise<TrackedOffsets> {
  const { streams, consumer_offsets } = database.tables;
  const text = `SELECT first_offset, next_offset, reference, stored_offset FROM ${streams} AS stream
    LEFT JOIN ${consumer_offsets} AS consumer ON consumer.stream_id = stream.stream_id
      AND ($2 OR stored_offset >= first_offset)
    WHERE stream.stream_id = $1`;
  const rows = await database.read((session) => {
    return session.rows<ConsumerOfStream>(text, [storableId(streamId), belowStart]);
  });
  const [first] = rows;
  if (first === undefined) throw notFound(streamId);
  const offsets = new Map<string, number>();
  for (const row of rows) {
    if (row.reference !== null && !isEvictionMarker(row.reference)) offsets.set(row.reference, row.stored_offset);
  }
  return { offsets, firstOffset: first.first_offset, nextOffset: first.next_offset };
}

export async function publisherMark(
  database: Database,
  streamId: number,
  reference: string,
): Promise<PublisherMark | undefined> {
  const { streams, publisher_marks } = database.tables;
  const text = `SELECT publishing_id, marked_offset FROM ${streams} AS stream LEFT JOIN ${publisher_marks} AS mark
    ON mark.stream_id = stream.stream_id AND reference = $2 WHERE stream.stream_id = $1`;
  const [row] = await database.read((session) => {
    return session.rows<OrNulls<Pick<PublisherRecord, 'publishing_id' | 'marked_offset'>>>(text, [
      storableId(streamId),
      // No publisher has such a name, and the server would not take it.
      reference.includes('\0') ? '' : reference,
    ]);
  });
  if (row === undefined) throw notFound(streamId);
  return row.publishing_id === null ? undefined : { publishingId: row.publishing_id, offset: row.marked_offset };
}
