/** The stream of a name. */
import { LEASE_STREAM } from '../../record/lease-stream.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import type { Database } from './database.ts';
import { isStorable, type StreamRecord } from './records.ts';
import { descriptionOf, type DescriptionRecord } from './stream-queries.ts';

/**
 * A writer keeps the id, which would go to another stream if a failover undid the creation. Only an empty stream is in
 * question: whoever appended to it had found it so.
 */
export async function findStream(database: Database, name: string): Promise<StreamDescription | undefined> {
  if (!isStorable(name)) return undefined;
  const text = `SELECT stream_id, name, config, next_offset FROM ${database.tables.streams} WHERE name = $1`;
  const [row] = await database.readDurably(
    (session) => session.rows<DescriptionRecord & Pick<StreamRecord, 'next_offset'>>(text, [name]),
    ([found]) => {
      if (found === undefined || !database.isWriter) return [];
      const creation = found.next_offset === 0 ? [streamFact(found.stream_id, name)] : [];
      return [...creation, ...database.doubtsAbout(found.stream_id)];
    },
  );
  database.history.lag?.checkName(name, row?.stream_id);
  if (row !== undefined) database.history.note({ streamId: row.stream_id, name });
  if (name === LEASE_STREAM) database.leaseStreamId = row?.stream_id;
  return row === undefined ? undefined : descriptionOf(row);
}

export function streamFact(streamId: number, name: string): string {
  return `stream ${streamId} ${name}`;
}
