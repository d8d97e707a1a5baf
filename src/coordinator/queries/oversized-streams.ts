/** Finds the streams whose oldest run retention by size has to trim, without visiting the others. */
import { required } from '../../base/assert.ts';
import { mapped, type Sliced } from '../../base/slices.ts';
import type { OversizedStream } from '../coordinator.ts';
import { TRIM_ABOVE, isOversized } from '../oversized.ts';
import type { StreamRow } from '../state/rows.ts';
import { RUN } from '../state/run-table.ts';
import type { State } from '../state/state.ts';
import { buildIndex } from '../state/stream-index.ts';
import { foundRun } from './stream-queries.ts';

export function* oversizedStreams(state: State): Sliced<OversizedStream[]> {
  const index = yield* buildIndex(state, keyOf, ({ retention }) => retention.maxBytes !== undefined);
  return yield* mapped(index.below(1), 1, (streamId) => {
    const stream = state.streams.get(streamId);
    return required(stream && oversized(state, stream), 'the index follows every change of a stream');
  });
}

function keyOf(state: State, stream: StreamRow): number {
  return oversized(state, stream) === undefined ? Infinity : 0;
}

function oversized(state: State, stream: StreamRow): OversizedStream | undefined {
  const { streamId, userBytes, firstOffset } = stream;
  const { maxBytes = Infinity } = stream.config.retention;
  if (userBytes <= TRIM_ABOVE * maxBytes) return undefined;
  for (let index = stream.heldRuns; index < stream.runs.length; index += 1) {
    const row = stream.runs.at(index);
    if (state.runs.get(row, RUN.records) === 0) continue;
    const oldest = foundRun(state, row);
    const found = { streamId, maxBytes, userBytes, firstOffset, objectKey: oldest.objectKey };
    return isOversized(found, oldest) ? found : undefined;
  }
  return undefined;
}
