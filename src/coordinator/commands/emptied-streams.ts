/** Which streams `retention.deleteWhenEmpty` ends. The rule reads only the state, so a crash forgets none of them. */
import { mapped, type Sliced } from '../../base/slices.ts';
import { TOPIC_LABEL_KEY } from '../../record/stream-config.ts';
import type { StateEvent } from '../state/event.ts';
import type { StreamRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import { buildIndex } from '../state/stream-index.ts';
import type { Decision } from './decision.ts';

/** In the metadata of a Kafka partition. Its topic would break without it, so it stays. */
const PARTITION_TEXT: string = `"${TOPIC_LABEL_KEY}":{`;

export function* emptiedStreams(state: State, now: number): Sliced<number[]> {
  const index = yield* buildIndex(state, endOf, ({ retention }) => retention.deleteWhenEmpty === true);
  return yield* mapped(index.below(now), 0.2, (streamId) => streamId);
}

/** Answers with the streams that are gone afterwards, so that a repeated call gives the same answer. */
export function deleteEmptied(state: State, streamIds: readonly number[], rule?: 'unwritten'): Decision<number[]> {
  const isDue = (stream: StreamRow): boolean =>
    rule === 'unwritten' ? stream.nextOffset === 0 : endOf(state, stream) < state.now;
  const answer: number[] = [];
  const events: StateEvent[] = [];
  for (const streamId of new Set(streamIds)) {
    const stream = state.streams.get(streamId);
    if (stream !== undefined && !isDue(stream)) continue;
    if (stream !== undefined) events.push({ type: 'streamDeleted', streamId });
    answer.push(streamId);
  }
  return { answer, events };
}

function endOf(_: State, stream: StreamRow): number {
  return deletionTime(stream);
}

/** The time after which the stream may be deleted. */
export function deletionTime(stream: StreamRow): number {
  const { deleteWhenEmpty, maxAge = Infinity } = stream.config.retention;
  if (deleteWhenEmpty !== true || stream.records > 0 || stream.pendingTrims.length > 0) return Infinity;
  const { lastRecordAt } = stream;
  const wasWritten = stream.nextOffset > 0 || lastRecordAt !== undefined;
  if (!wasWritten || stream.metadata?.includes(PARTITION_TEXT) === true) return Infinity;
  return lastRecordAt === undefined ? 0 : lastRecordAt + maxAge;
}
