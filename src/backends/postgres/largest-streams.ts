/** The streams with the most stored bytes. They lie in the blocks with the highest maxima, which a poll keeps. */
import { BLOCK } from './change-notes.ts';
import type { Database } from './database.ts';
import type { BlockRow, Within } from './polls.ts';

interface BlockMaximum extends BlockRow {
  readonly bytes: number;
}

export function largestStreams(database: Database, count: number): Promise<number[]> {
  const { streams } = database.tables;
  const maxima = (within: Within): string => `SELECT stream_id / ${BLOCK} AS block, max(stored_bytes) AS bytes
    FROM ${streams} WHERE stored_bytes > 0 AND ${within('stream_id')} GROUP BY 1`;
  const largest = `SELECT stream_id AS id FROM unnest($1::bigint[]) AS first CROSS JOIN LATERAL (
      SELECT stream_id, stored_bytes FROM ${streams} WHERE stream_id >= first AND stream_id < first + ${BLOCK} OFFSET 0
    ) AS stream ORDER BY stored_bytes DESC, stream_id LIMIT $2`;
  return database.poll(async (poll) => {
    const blocks = await poll.blocks('largest', ['streams'], (within) =>
      poll.session.list(maxima(within), [], (row: BlockMaximum) => row),
    );
    const highest = blocks.toSorted((left, right) => right.bytes - left.bytes).slice(0, count);
    const firstIds = highest.map(({ block }) => block * BLOCK);
    return poll.session.list(largest, [firstIds, count], ({ id }: { readonly id: number }) => id);
  });
}
