/** Which runs of a stream an operation has to see. */
import { withValues } from './literals.ts';
import type { Tables } from './tables.ts';

/** Positions in a stream's list, both inclusive. */
export interface Span {
  readonly stream_id: number;
  readonly first: number;
  readonly last: number;
}

/**
 * The runs of each span, in no order, together with
 * - those that are held, and the first one that is not: a change of the log start or of the tracking may end them,
 * - the neighbours on both sides, which the list has to continue,
 * - on both sides the newest snapshot and the oldest run with tracking: they decide how long runs are held.
 */
export function windowQuery({ runs, streams }: Tables, spans: readonly Span[]): string {
  const held = 'run.end_offset <= stream.first_offset AND run.first_offset < stream.first_offset';
  const select = (condition: string): string =>
    `SELECT * FROM ${runs} AS run WHERE stream_id = span.id AND ${condition}`;
  // `OFFSET 0` keeps a branch from being planned as a join, which may scan the table.
  const all = (condition: string): string => `(${select(condition)} OFFSET 0)`;
  const one = (condition: string, order: string): string => `(${select(condition)} ORDER BY ${order} LIMIT 1)`;
  const values = spans.map(({ stream_id, first, last }) =>
    withValues('($1::bigint, $2::bigint, $3::bigint)', [stream_id, first, last]),
  );
  return `
    SELECT DISTINCT wanted.* FROM (VALUES ${values.join(', ')}) AS span (id, first, last)
    CROSS JOIN LATERAL (SELECT first_offset FROM ${streams} WHERE stream_id = span.id LIMIT 1) AS stream
    CROSS JOIN LATERAL (
      ${all('position BETWEEN span.first AND span.last')}
      UNION ALL ${all(held)}
      UNION ALL ${one(`end_offset >= stream.first_offset AND NOT (${held})`, 'end_offset, position')}
      UNION ALL ${one('position < span.first', 'position DESC')}
      UNION ALL ${one('position > span.last', 'position')}
      UNION ALL ${one('position < span.first AND tracking_snapshot', 'position DESC')}
      UNION ALL ${one('position > span.last AND tracking_snapshot', 'position DESC')}
      UNION ALL ${one('position < span.first AND tracking_bytes > 0', 'position')}
      UNION ALL ${one('position > span.last AND tracking_bytes > 0', 'position')}
    ) AS wanted`;
}
