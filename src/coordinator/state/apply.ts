/** Applies events. What can be wrong with an event was judged before it was written: here are asserts only. */
import { assert, required } from '../../base/assert.ts';
import { atOnce, type Sliced, visit } from '../../base/slices.ts';
import type { FlushedSlot, Truncation } from '../coordinator.ts';
import { applyJobCommitted } from './apply-job.ts';
import type { StateEvent } from './event.ts';
import { deadlineFlagFor, flagObjects } from './later-deadline.ts';
import { countObject, endJob, markCommitted, moveObject, settleObject } from './object-changes.ts';
import { addPendingTrim, applyPendingTrims } from './pending-trims.ts';
import { ANSWER_DELETED, ANSWER_REFUSED, newObjectRow } from './rows.ts';
import { addRun } from './run-links.ts';
import type { State } from './state.ts';
import { dropTruncatedDates, setLastIds, storeOffsets } from './references.ts';
import { noteReconfigured } from './reconfigured.ts';
import { reindex } from './stream-index.ts';
import { appendRun, dropRuns, trimRuns, truncateRuns, wantObjectRewrite } from './stream-runs.ts';

type EventOf<Type extends StateEvent['type']> = Extract<StateEvent, { readonly type: Type }>;

type SmallType = Exclude<StateEvent['type'], 'objectCommitted' | 'jobCommitted' | 'rangeCommitted'>;
export type SmallEvent = EventOf<SmallType>;

const CHANGES: { readonly [Type in SmallType]: (state: State, event: EventOf<Type>) => void } = {
  streamCreated: createStream,
  streamConfigured: configureStream,
  metadataSet: (state, { streamId, metadata }) => state.setMetadata(state.stream(streamId), metadata),
  streamDeleted: deleteStream,
  streamTrimmed: (state, { streamId, firstOffset }) => trimRuns(state, state.stream(streamId), firstOffset),
  trimPending: addPendingTrim,
  trimsDropped: (state, { streamId }) => state.endPendingTrims(state.stream(streamId), Infinity),
  streamTruncated: truncateStream,
  objectsReserved: reserveObjects,
  batchesJudged: keepBatchAnswers,
  feedJournaled: (state, event) => state.feeds.append(event.indexId, event),
  offsetsStored: storeOffsets,
  publishersMarked: (state, event) => setLastIds(state.stream(event.streamId), event),
  objectsAbandoned: abandonObjects,
  objectsGone: forgetBytes,
  laneAdvanced: (state, { wal }) => advanceLane(state, wal),
  jobClaimed: leaseJob,
  jobRenewed: (state, { jobId, leaseUntil }) => (state.job(jobId).leaseUntil = leaseUntil),
  jobEnded: (state, { jobId }) => endJob(state, jobId),
  tombstonesForgotten: forgetTombstones,
};

/** Changes `state` by one event. Events of one moment share `state.now`, which `advanceTime` has set. */
export function apply(state: State, event: StateEvent): void {
  atOnce(applySliced(state, event));
}

/** Between its slices the state is inconsistent, and nobody may look at it. */
export function* applySliced(state: State, event: StateEvent): Sliced<void> {
  if (event.type === 'objectCommitted') return yield* commitObject(state, event);
  if (event.type === 'jobCommitted' || event.type === 'rangeCommitted') return yield* applyJobCommitted(state, event);
  yield applySmall(state, event);
}

/** Returns the work done. */
export function applySmall(state: State, event: SmallEvent): number {
  const runsBefore = state.runs.count;
  const change = CHANGES[event.type] as (state: State, event: StateEvent) => void;
  change(state, event);
  if (event.type === 'streamConfigured') noteReconfigured(state, event.streamId);
  if ('streamId' in event) {
    state.edits += 1;
    reindex(state, event.streamId);
  }
  const flagging = event.type === 'streamConfigured' ? state.byState.committed.size / 64 : 0;
  return 3 + runsBefore - state.runs.count + flagging;
}

/** Sets the time of the events that follow. */
export function advanceTime(state: State, now: number): void {
  assert(now >= state.now, "the coordinator's time never goes back");
  state.now = now;
}

function createStream(state: State, { streamId, name, config }: EventOf<'streamCreated'>): void {
  assert(streamId === state.nextStreamId, 'stream ids count up');
  state.addStream(streamId, name, config);
  state.nextStreamId = streamId + 1;
}

function configureStream(state: State, { streamId, config }: EventOf<'streamConfigured'>): void {
  const stream = state.stream(streamId);
  const flag = deadlineFlagFor(stream, config);
  if (flag !== undefined) flagObjects(state, flag);
  state.setConfig(stream, config);
}

function deleteStream(state: State, { streamId }: EventOf<'streamDeleted'>): void {
  const stream = state.stream(streamId);
  dropRuns(state, stream);
  state.removeStream(stream);
}

function reserveObjects(state: State, event: EventOf<'objectsReserved'>): void {
  assert(event.firstNumber === state.nextObjectNumber, 'object numbers count up');
  for (let index = 0; index < event.count; index += 1) {
    const object = newObjectRow(event.firstNumber + index, event.nonce, event.deadline);
    state.objects.set(object.number, object);
    state.byState.reserved.add(object);
  }
  state.nextObjectNumber = event.firstNumber + event.count;
}

function* commitObject(state: State, event: EventOf<'objectCommitted'>): Sliced<void> {
  const object = state.object(event.objectNumber);
  yield* markCommitted(state, object, event);
  yield* visit(event.truncations, 4, (truncation) => truncateStream(state, truncation));
  let asAsked = !event.relative && event.refused.length === 0;
  const refused = new Set(event.refused);
  const answer: number[] = [];
  yield* visit(event.runs, 1.5, (run, index) => {
    const stream = state.streams.get(run.streamId);
    if (stream === undefined) {
      assert(run.streamId < state.nextStreamId, 'a run of an unknown stream is of a deleted one');
      asAsked = false;
      answer.push(ANSWER_DELETED);
      if (refused.has(index)) object.rewriteBy = state.now;
      return;
    }
    if (refused.has(index)) {
      answer.push(ANSWER_REFUSED);
      wantObjectRewrite(state, stream, object);
      return;
    }
    answer.push(run.firstOffset);
    appendRun(state, stream, addRun(state, object, run, run.nextOffset));
    state.feeds.dropMoved(stream);
  });
  // Only now: the death of its only run so far would make the object deleting.
  yield* visit(state.trimming.size > 0 ? event.runs : [], 1, ({ streamId }) => {
    const stream = state.streams.get(streamId);
    if (stream !== undefined) applyPendingTrims(state, stream);
  });
  if (!asAsked) object.answer = storable(answer);
  if (event.wal !== undefined) advanceLane(state, event.wal);
  settleObject(state, object);
  for (const parts of state.indexes.size > 0 ? [event.truncations, event.runs] : []) {
    yield* visit(parts, 1, ({ streamId }) => reindex(state, streamId));
  }
}

function keepBatchAnswers(state: State, { objectNumber, answer }: EventOf<'batchesJudged'>): void {
  const object = state.object(objectNumber);
  object.answer = required(object.answer, 'a commit with batches is relative').concat(storable(answer));
}

/** A snapshot counts the offsets of an answer from `ANSWER_REFUSED`. */
function storable<Answer extends readonly number[]>(answer: Answer): Answer {
  const fits = answer.every((offset) => Number.isSafeInteger(offset - ANSWER_REFUSED));
  assert(fits, 'an answer names offsets that a stream can reach');
  return answer;
}

function abandonObjects(state: State, { objectNumbers }: EventOf<'objectsAbandoned'>): void {
  for (const objectNumber of objectNumbers) {
    const object = state.object(objectNumber);
    assert(object.state === 'reserved', 'only reservations are given up');
    moveObject(state, object, 'deleting', state.now);
  }
}

function advanceLane(state: State, wal: FlushedSlot): void {
  const before = state.lanes.get(wal.lane);
  assert(before === undefined || before.slotSequence < wal.slotSequence, 'slots of a lane are flushed in order');
  state.lanes.set(wal.lane, wal);
}

function truncateStream(state: State, { streamId, nextOffset, epoch }: Truncation): void {
  const stream = state.stream(streamId);
  assert(epoch > stream.epoch, 'a truncation raises the epoch');
  truncateRuns(state, stream, nextOffset);
  dropTruncatedDates(state, stream);
  stream.epoch = epoch;
}

function leaseJob(state: State, event: EventOf<'jobClaimed'>): void {
  assert(event.jobId === state.nextJobId, 'job ids count up');
  for (const objectNumber of event.inputs) {
    const object = state.object(objectNumber);
    assert(object.state === 'committed' && object.jobId === undefined, 'an object is an input of one live job');
    object.jobId = event.jobId;
  }
  const { jobId, token, kind, worker, leaseUntil, inputs } = event;
  state.jobs.set(jobId, { jobId, token, kind, worker, claimedAt: state.now, leaseUntil, inputs });
  state.nextJobId = jobId + 1;
}

function forgetBytes(state: State, { objectNumbers }: EventOf<'objectsGone'>): void {
  for (const objectNumber of objectNumbers) {
    const object = state.object(objectNumber);
    assert(object.state === 'deleting', 'only deleting objects go');
    moveObject(state, object, 'gone', state.now);
  }
}

function forgetTombstones(state: State, event: EventOf<'tombstonesForgotten'>): void {
  for (const objectNumber of event.objectNumbers) {
    const object = state.object(objectNumber);
    assert(object.state === 'gone', 'only gone objects are forgotten');
    countObject(state, object, -1);
    state.byState.gone.delete(object);
    state.objects.delete(objectNumber);
  }
  for (const jobId of event.jobIds) state.finishedJobs.delete(jobId);
}
