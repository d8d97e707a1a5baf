/** Counts the readable records of a point. Its WAL also has those that were trimmed, truncated or deleted. */
import { type Sliced, visit } from '../../base/slices.ts';
import { cutStreams } from '../../coordinator/queries/object-queries.ts';
import { readableRecords } from '../../coordinator/queries/stream-queries.ts';
import { logStartOf } from '../../coordinator/state/pending-trims.ts';
import type { State } from '../../coordinator/state/state.ts';

/**
 * What frames do to a stream: it has `end` and `epoch` after them. `truncatedAt` is their lowest truncation, or
 * `Infinity`.
 */
type Logged = Record<'records' | 'end' | 'epoch' | 'truncatedAt', number>;
export type LoggedStreams = Map<number, Logged>;

/** The order of the calls does not matter, because the frames of a stream may lie in several lanes. */
export function addLogged(
  streams: LoggedStreams,
  streamId: number,
  { records, end, epoch, truncatedAt }: Logged,
): void {
  const sum = streams.get(streamId);
  if (sum === undefined) return void streams.set(streamId, { records, end, epoch, truncatedAt });
  sum.records += records;
  sum.truncatedAt = Math.min(sum.truncatedAt, truncatedAt);
  if ((epoch - sum.epoch || end - sum.end) > 0) [sum.epoch, sum.end] = [epoch, end];
}

export function* recordsOf(state: State, pieces: readonly { readonly logged: LoggedStreams }[]): Sliced<number> {
  let { records } = state;
  for (const streamId of state.hidden) records -= state.stream(streamId).records;
  yield* visit(yield* cutStreams(state), 1, (streamId) => {
    const stream = state.stream(streamId);
    if (!state.hidden.has(streamId)) records -= stream.records - readableRecords(state, stream);
  });
  const streams: LoggedStreams = new Map();
  for (const { logged } of pieces) yield* visit(logged, 0.2, ([streamId, each]) => addLogged(streams, streamId, each));
  yield* visit(streams, 0.5, ([streamId, logged]) => {
    const stream = state.hidden.has(streamId) ? undefined : state.streams.get(streamId);
    if (stream === undefined) return;
    const start = Math.max(logStartOf(stream), Math.min(stream.nextOffset, logged.truncatedAt));
    records += Math.min(logged.records, Math.max(0, logged.end - start));
    if (start < stream.nextOffset) records -= Math.min(readableRecords(state, stream), stream.nextOffset - start);
  });
  return records;
}
