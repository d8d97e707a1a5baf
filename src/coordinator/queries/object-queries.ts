/** Questions about objects and jobs, and the totals of the store. */
import { atOnce, mapped, type Sliced, visit } from '../../base/slices.ts';
import { plainGeneration } from '../../record/generation.ts';
import type { CoordinatorStats, CutRun, FoundRun, KeyClass, ObjectDescription, ObjectFilter } from '../coordinator.ts';
import type { CutStamp, JobDescription, StreamRange } from '../job.ts';
import { parseObjectKey } from '../object-key.ts';
import { pageOfRows, rowsOfSliced } from '../state/object-rows.ts';
import type { ObjectRow, StreamRow } from '../state/rows.ts';
import { RUN } from '../state/run-table.ts';
import { keyOf, type State } from '../state/state.ts';
import { buildIndex } from '../state/stream-index.ts';
import { type GarbagePart, type GarbageSurvey, surveyOf } from '../garbage-survey.ts';
import { describeDeadline, timeLeft } from '../object-deadline.ts';
import { foundRun } from './stream-queries.ts';

function describeObject(object: ObjectRow): ObjectDescription {
  const { state, stateAt, committedAt, bytes, checksum, generation, rewriteBy, jobId } = object;
  const { liveBytes, liveRuns, liveTrackingBytes, firstTimestamp, lastTimestamp } = object;
  return {
    key: keyOf(object),
    state,
    stateAt,
    committedAt,
    bytes,
    checksum,
    generation,
    liveBytes,
    liveRuns,
    liveTrackingBytes,
    firstTimestamp,
    lastTimestamp,
    ...describeDeadline(rewriteBy),
    jobId,
  };
}

export function* listObjects(state: State, filter: ObjectFilter): Sliced<ObjectDescription[]> {
  const wanted = filter.state ?? 'committed';
  const limit = filter.limit ?? Infinity;
  const found: ObjectDescription[] = [];
  for (const object of state.objects.values()) {
    if (found.length >= limit) break;
    if (object.state === wanted && passes(object, filter)) found.push(describeObject(object));
    yield object.state === wanted ? 2 : 0.1;
  }
  return found;
}

function passes(object: ObjectRow, filter: ObjectFilter): boolean {
  const { after, unclaimed, maxGeneration = Infinity, maxBytes = Infinity, committedBefore = Infinity } = filter;
  if (after !== undefined && keyOf(object) <= after) return false;
  if (unclaimed === true && object.jobId !== undefined) return false;
  if (plainGeneration(object.generation) > maxGeneration || object.bytes > maxBytes) return false;
  return object.committedAt <= committedBefore;
}

/** Live runs in the order of their bytes. */
export function runsOfObject(state: State, object: ObjectRow | undefined, range?: StreamRange): FoundRun[] {
  return atOnce(runsOfObjectSliced(state, object, range));
}

export function* runsOfObjectSliced(
  state: State,
  object: ObjectRow | undefined,
  range?: StreamRange,
): Sliced<FoundRun[]> {
  if (object === undefined) return [];
  const key = keyOf(object);
  return yield* mapped(yield* rowsOfSliced(state, object, range), 2, (row) => foundRun(state, row, key));
}

export function runsOfObjectFrom(state: State, key: string, fromByte: number, maxRuns: number): FoundRun[] {
  const object = state.findObject(key);
  if (object === undefined) return [];
  return pageOfRows(state, object, fromByte, maxRuns).map((row) => foundRun(state, row, key));
}

export function* cutStamps(state: State): Sliced<CutStamp[]> {
  return (yield* buildIndex(state, cutKey)).stamps();
}

/** The ids of the streams with a run that a trim or a truncation has cut. */
export function* cutStreams(state: State): Sliced<Iterable<number>> {
  return (yield* buildIndex(state, cutKey)).below(Infinity);
}

export function* cutRuns(state: State, block?: StreamRange): Sliced<CutRun[]> {
  const streamIds =
    block === undefined
      ? yield* cutStreams(state)
      : Array.from({ length: block.to - block.from }, (_, index) => block.from + index);
  const found: CutRun[] = [];
  yield* visit(streamIds, 4, (streamId) => {
    const stream = state.streams.get(streamId);
    if (stream === undefined) return;
    for (const row of cutRows(state, stream))
      found.push(Object.assign(foundRun(state, row), { logStart: stream.firstOffset }));
  });
  return found;
}

function cutKey(state: State, stream: StreamRow): number {
  const mayBeCut = stream.firstOffset > 0 || stream.epoch > 0;
  return mayBeCut && cutRows(state, stream).length > 0 ? 0 : Infinity;
}

function cutRows({ runs }: State, stream: StreamRow): number[] {
  const rows: number[] = [];
  for (let index = 0; index < stream.runs.length; index += 1) {
    const row = stream.runs.at(index);
    const isTrimmed = runs.get(row, RUN.firstOffset) < stream.firstOffset;
    // Only a truncation cuts a run behind the log start, and it raises the epoch.
    if (!isTrimmed && stream.epoch === 0) break;
    const isCut = isTrimmed || runs.get(row, RUN.endOffset) < runs.get(row, RUN.nextOffset);
    if (isCut && runs.get(row, RUN.records) > 0) rows.push(row);
  }
  return rows;
}

export function listJobs(state: State): JobDescription[] {
  return [...state.jobs.values()].map(({ jobId, kind, worker, claimedAt, leaseUntil, inputs }) => {
    const inputKeys = inputs.flatMap((number) => {
      const object = state.objects.get(number);
      return object === undefined ? [] : [keyOf(object)];
    });
    return { jobId, kind, worker, claimedAt, leaseUntil, inputKeys };
  });
}

/** What became garbage by the time `until`, oldest first. Objects with numbers below `keptBelow` are left out. */
export function objectsToDelete(state: State, until: number, limit: number, keptBelow: number = 0): string[] {
  const keys: string[] = [];
  for (const object of state.byState.deleting) {
    if (keys.length >= limit || object.stateAt > until) break;
    if (object.number >= keptBelow) keys.push(keyOf(object));
  }
  return keys;
}

export function* surveyGarbage(state: State, now: number, age: number, keptBelow: number): Sliced<GarbageSurvey> {
  const parts = yield* mapped(state.byState.deleting, 2, (row): GarbagePart => {
    const object = describeObject(row);
    const { key, committedAt, bytes, stateAt, rewriteBy = null } = object;
    const isKept = row.number < keptBelow;
    const abandoned = committedAt > 0 || isKept ? null : key;
    return { isKept, abandoned, bytes, stateAt, rewriteBy, timeLeft: timeLeft(object), strictest: row.number };
  });
  return surveyOf(parts, now, age, keptBelow);
}

export function classifyKey(state: State, key: string): KeyClass {
  if (parseObjectKey(key) === undefined) return 'unknown';
  return state.findObject(key)?.state ?? 'unknown';
}

export function statsOf(state: State, now: number): CoordinatorStats {
  const { reserved, committed, deleting, gone } = state.byState;
  return {
    streams: state.userStreams,
    runs: state.runs.count,
    jobs: state.jobs.size,
    objects: { reserved: reserved.size, committed: committed.size, deleting: deleting.size, gone: gone.size },
    committedBytes: state.committedBytes,
    liveBytes: state.liveBytes,
    deletingBytes: state.deletingBytes,
    now,
  };
}
