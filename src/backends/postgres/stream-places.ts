/** Finds the places in a locked stream's list at which a change begins or ends. */
import { FAR, type Loader } from './loader.ts';
import type { Span } from './window-query.ts';

/** Runs that one transaction ends at most, for it keeps the writers of its streams waiting. */
const STEP_RUNS = 2_048;

/**
 * Loads what trims of distinct streams end or cut, each up to its share of a step. Returns by stream id the offset to
 * trim before in this step. Trims that the command would refuse, or that have nothing to do, are left out.
 */
export async function loadFronts(
  loader: Loader,
  trims: readonly { readonly streamId: number; readonly beforeOffset: number }[],
): Promise<Map<number, number>> {
  const wanted = trims.flatMap(({ streamId: id, beforeOffset: goal }) => {
    const stream = loader.excerpt.state.streams.get(id);
    if (stream === undefined || !Number.isSafeInteger(goal)) return [];
    return goal > stream.firstOffset && goal <= stream.nextOffset ? [{ id, start: stream.firstOffset, goal }] : [];
  });
  if (wanted.length === 0) return new Map();
  const runs = `FROM ${loader.tables.runs} WHERE stream_id = id`;
  const steps = await loader.session.rows<Span & { readonly target: number }>(
    `SELECT id AS stream_id, target, 0 AS first, coalesce((
      SELECT position ${runs} AND end_offset <= target ORDER BY end_offset DESC, position DESC LIMIT 1
    ), 0) AS last FROM json_to_recordset($1::json) AS wanted (id bigint, start bigint, goal bigint), coalesce((
      SELECT end_offset ${runs} AND end_offset > start AND end_offset <= goal
      ORDER BY end_offset, position OFFSET $2 LIMIT 1
    ), goal) AS target`,
    [JSON.stringify(wanted), Math.floor(STEP_RUNS / wanted.length) - 1],
  );
  await loader.loadLists(steps);
  return new Map(steps.map(({ stream_id, target }) => [stream_id, target]));
}

/** Loads what a truncation at `nextOffset` ends or cuts: nothing without the stream, or for a wrong offset. */
export async function loadTail(loader: Loader, streamId: number, nextOffset: number): Promise<void> {
  if (!loader.excerpt.lockedStreams.has(streamId) || !Number.isSafeInteger(nextOffset)) return;
  const [row] = await loader.session.rows<{ position: number }>(
    `SELECT position FROM ${loader.tables.runs} WHERE stream_id = $1 AND end_offset > $2
      ORDER BY end_offset, position LIMIT 1`,
    [streamId, nextOffset],
  );
  await loader.loadLists([{ stream_id: streamId, first: row?.position ?? FAR, last: FAR }]);
}
