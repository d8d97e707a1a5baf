/** An excerpt as table rows, and what became different between two of them. */
import { assert } from '../../base/assert.ts';
import { mapped, type Sliced, visit } from '../../base/slices.ts';
import { RUN } from '../../coordinator/state/run-table.ts';
import { NO_ROW } from '../../coordinator/state/run-table.ts';
import type { StreamRow } from '../../coordinator/state/rows.ts';
import type { State } from '../../coordinator/state/state.ts';
import { runKey, type Excerpt } from './excerpt.ts';
import {
  type ConsumerRecord,
  jobRecordOf,
  objectRecordOf,
  type PublisherRecord,
  runRecordOf,
  streamRecordOf,
  type JobInputRecord,
  type StreamRecord,
} from './records.ts';
import { STATE_TABLES, type StateTable } from './tables.ts';

/** Of making a row, or comparing two. */
const ROW_WORK = 2;
export const NO_CHANGE: TableChange = { inserted: [], updated: [], deleted: [] };
/** Appends and merges change these columns of a stream side by side, so an updated row holds what is added to them. */
export const TOTALS: readonly string[] = [
  'records',
  'user_bytes',
  'tracking_bytes',
  'stored_bytes',
  'snapshot_runs',
  'tracking_runs',
];

/** Rows by primary key. */
type Rows = Map<string | number, object>;
export type Snapshot = Readonly<Record<StateTable, Rows>>;

/** With the differences of its totals, and null for a config that stays as it is. */
export type StreamUpdate = Omit<StreamRecord, 'config'> & { readonly config: StreamRecord['config'] | null };

export interface TableChange {
  readonly inserted: readonly object[];
  readonly updated: readonly object[];
  readonly deleted: readonly object[];
  /** In any updated row. Default all, with which every commit would store its streams' metadata anew. */
  readonly changedColumns?: ReadonlySet<string>;
}
export type Changes = Readonly<Record<StateTable, TableChange>>;

export function* snapshotOf(excerpt: Excerpt): Sliced<Snapshot> {
  const { state } = excerpt;
  const streams = yield* mapped(state.streams.values(), 0.25, (stream) => stream);
  return {
    counters: countersOf(state),
    streams: yield* streamsOf(excerpt, streams),
    objects: new Map(
      yield* mapped(state.objects, ROW_WORK, ([number, object]) => [number, objectRecordOf(object)] as const),
    ),
    // No run can change without the lock of its stream.
    runs: excerpt.lockedStreams.size === 0 ? new Map() : yield* runsOf(excerpt),
    jobs: new Map([...state.jobs].map(([jobId, job]) => [String(jobId), jobRecordOf(job)])),
    job_inputs: jobInputsOf(state),
    finished_jobs: new Map(
      [...state.finishedJobs].map(([jobId, { token, finishedAt }]) => {
        return [String(jobId), { job_id: jobId, token, finished_at: finishedAt }];
      }),
    ),
    // A shared store has no WAL.
    lanes: new Map(),
    consumer_offsets: yield* consumersOf(streams),
    publisher_marks: yield* publishersOf(streams),
  };
}

function* consumersOf(streams: readonly StreamRow[]): Sliced<Rows> {
  const rows: Rows = new Map();
  for (const { streamId, consumers } of streams.filter((stream) => stream.consumers.size > 0)) {
    yield ROW_WORK * consumers.size;
    for (const [reference, offset] of consumers) {
      const record: ConsumerRecord = { stream_id: streamId, reference, stored_offset: offset };
      rows.set(`${streamId}:${reference}`, record);
    }
  }
  return rows;
}

function* publishersOf(streams: readonly StreamRow[]): Sliced<Rows> {
  const rows: Rows = new Map();
  for (const { streamId, publishers } of streams.filter((stream) => stream.publishers.size > 0)) {
    yield ROW_WORK * publishers.size;
    for (const [reference, { publishingId, offset }] of publishers) {
      const columns = { publishing_id: publishingId, marked_offset: offset };
      const record: PublisherRecord = { stream_id: streamId, reference, ...columns };
      rows.set(`${streamId}:${reference}`, record);
    }
  }
  return rows;
}

function countersOf({ nextStreamId, nextObjectNumber, nextJobId }: State): Rows {
  return new Map([
    ['stream', { name: 'stream', next: nextStreamId }],
    ['object', { name: 'object', next: nextObjectNumber }],
    ['job', { name: 'job', next: nextJobId }],
  ]);
}

function* streamsOf({ nextPositions, heldElsewhere }: Excerpt, streams: readonly StreamRow[]): Sliced<Rows> {
  const rows: Rows = new Map();
  yield* visit(streams, ROW_WORK, (stream) => {
    const { streamId } = stream;
    const held = heldElsewhere.get(streamId) ?? 0;
    rows.set(streamId, streamRecordOf(stream, nextPositions.get(streamId) ?? 1, held));
  });
  return rows;
}

function* runsOf({ state, positions }: Excerpt): Sliced<Rows> {
  const rows: Rows = new Map();
  for (const object of state.objects.values()) {
    for (let row = object.firstRun; row !== NO_ROW; row = state.runs.get(row, RUN.nextInObject)) {
      const key = runKey(object.number, state.runs.get(row, RUN.byteOffset));
      const position = positions.get(state.runs.get(row, RUN.streamId))?.get(key);
      assert(position !== undefined, 'every live run has its place in its stream');
      rows.set(key, runRecordOf(state, row, position));
      yield ROW_WORK;
    }
  }
  return rows;
}

function jobInputsOf(state: State): Rows {
  const rows: Rows = new Map();
  for (const { jobId, inputs } of state.jobs.values()) {
    for (const [ordinal, objectNumber] of inputs.entries()) {
      const record: JobInputRecord = { object_number: objectNumber, job_id: jobId, ordinal };
      rows.set(`${jobId}:${objectNumber}`, record);
    }
  }
  return rows;
}

export function* changesBetween(before: Snapshot, after: Snapshot): Sliced<Changes> {
  const changes = {} as Record<StateTable, TableChange>;
  for (const table of STATE_TABLES) {
    const isEmpty = before[table].size + after[table].size === 0;
    changes[table] = isEmpty ? NO_CHANGE : yield* tableChange(before[table], after[table]);
  }
  const updated = yield* mapped(changes.streams.updated as StreamRecord[], ROW_WORK, (record) =>
    streamUpdate(before.streams.get(record.stream_id) as StreamRecord, record),
  );
  return { ...changes, streams: { ...changes.streams, updated } };
}

function streamUpdate(old: StreamRecord, record: StreamRecord): StreamUpdate {
  const update = { ...record, config: isSame(old.config, record.config) ? null : record.config };
  for (const name of TOTALS as 'records'[]) update[name] -= old[name];
  return update;
}

function* tableChange(before: Rows, after: Rows): Sliced<TableChange> {
  const inserted: object[] = [];
  const updated: object[] = [];
  const deleted: object[] = [];
  const changedColumns = new Set<string>();
  yield* visit(after, 2 * ROW_WORK, ([key, record]) => {
    const old = before.get(key);
    if (old === undefined) inserted.push(record);
    else if (differs(old, record, changedColumns)) updated.push(record);
  });
  yield* visit(before, 1, ([key, record]) => {
    if (!after.has(key)) deleted.push(record);
  });
  return { inserted, updated, deleted, changedColumns };
}

/** Adds the columns in which two rows of a table differ. */
function differs(old: object, record: object, columns: Set<string>): boolean {
  const [one, other] = [old as Record<string, unknown>, record as Record<string, unknown>];
  let isDifferent = false;
  for (const column in one) {
    if (isSame(one[column], other[column])) continue;
    columns.add(column);
    isDifferent = true;
  }
  return isDifferent;
}

/** Of the plain data in a column. */
function isSame(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (typeof left !== 'object' || typeof right !== 'object' || left === null || right === null) return false;
  const [one, other] = [left as Record<string, unknown>, right as Record<string, unknown>];
  for (const name in one) if (!isSame(one[name], other[name])) return false;
  for (const name in other) if (!(name in one)) return false;
  return true;
}
