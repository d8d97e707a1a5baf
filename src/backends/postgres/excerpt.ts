/**
 * The part of the coordinator's state that one operation looks at, loaded from the tables. The same commands judge it,
 * and the same events change it, as in the embedded coordinator: what a change means is written down once.
 *
 * A stream's list holds the runs that a command can meet and leaves out others, so that its indexes are not those of
 * the whole stream, while its order, its ends and its sums are.
 */
import { required } from '../../base/assert.ts';
import { type Sliced, visit } from '../../base/slices.ts';
import { RUN } from '../../coordinator/state/run-table.ts';
import { addRun } from '../../coordinator/state/run-links.ts';
import { newObjectRow, type ObjectRow, type StreamRow } from '../../coordinator/state/rows.ts';
import { State } from '../../coordinator/state/state.ts';
import {
  addStreamRow,
  type FeedRecord,
  keptRunOf,
  type LoadedStream,
  objectRowOf,
  type ObjectRecord,
  type RunRecord,
} from './records.ts';
import { placeRuns } from './positions.ts';

/** Of linking or placing a run. */
const RUN_WORK = 3;

/** Names a run of the whole store. */
export function runKey(objectNumber: number, byteOffset: number): string {
  return `${objectNumber}:${byteOffset}`;
}

export class Excerpt {
  readonly state: State = new State();
  /** What this transaction has locked, and so may change. */
  readonly lockedStreams: Set<number> = new Set();
  readonly lockedObjects: Set<number> = new Set();
  readonly lockedCounters: Set<string> = new Set();
  /** Of each stream, the positions of its loaded runs by key. */
  readonly positions: Map<number, Map<string, number>> = new Map();
  readonly nextPositions: Map<number, number> = new Map();
  /** Held runs of streams whose held runs are not loaded. */
  readonly heldElsewhere: Map<number, number> = new Map();
  /** As they were loaded. */
  readonly streamRecords: Map<number, LoadedStream> = new Map();
  /** The same. Other commits may have continued a journal since. */
  readonly feedRecords: Map<number, FeedRecord> = new Map();
  /** Streams whose consumers are loaded. */
  readonly withConsumers: Set<number> = new Set();
  readonly #runs: Map<string, RunRecord> = new Map();
  /** Streams whose lists are loaded. */
  readonly #listed: Set<number> = new Set();

  addStream(record: LoadedStream): StreamRow {
    this.streamRecords.set(record.stream_id, record);
    const stream = addStreamRow(this.state, record);
    this.heldElsewhere.set(stream.streamId, stream.heldRuns);
    stream.heldRuns = 0;
    this.nextPositions.set(stream.streamId, record.next_position);
    return stream;
  }

  addFeed(record: FeedRecord): void {
    this.feedRecords.set(record.stream_id, record);
    Object.assign(this.state.feeds.row(record.stream_id), {
      prefix: record.prefix,
      nextPosition: record.next_position,
    });
  }

  addObject(record: ObjectRecord): void {
    this.#putObject(objectRowOf(record));
  }

  #putObject(object: ObjectRow): void {
    this.state.objects.set(object.number, object);
    this.state.byState[object.state].add(object);
  }

  /** Runs that are looked at as parts of their objects. */
  addRuns(records: readonly RunRecord[]): void {
    for (const record of records) this.#runs.set(runKey(record.object_number, record.byte_offset), record);
  }

  /** The stream's runs that are added are its list, all held ones among them. */
  addList(streamId: number): void {
    this.#listed.add(streamId);
    const stream = this.state.stream(streamId);
    stream.heldRuns = this.heldElsewhere.get(streamId) ?? 0;
    this.heldElsewhere.set(streamId, 0);
  }

  /** Objects of the runs added so far. */
  objectNumbers(wanted: (record: RunRecord) => boolean = () => true): number[] {
    return [...this.#runs.values()].filter(wanted).map(({ object_number }) => object_number);
  }

  /** Streams of the runs added so far. */
  streamIds(): Set<number> {
    return new Set([...this.#runs.values()].map(({ stream_id }) => stream_id));
  }

  /** Makes rows of the runs, linked to their objects and in their streams' lists. */
  *link(): Sliced<void> {
    const rows = new Map<RunRecord, number>();
    const byObject = yield* this.#runsBy('object_number', 'byte_offset');
    for (const [, records] of [...byObject].sort(([left], [right]) => left - right)) {
      yield* visit(records, RUN_WORK, (record) => rows.set(record, this.#makeRow(record)));
    }
    for (const [streamId, records] of yield* this.#runsBy('stream_id', 'position')) {
      if (!this.#listed.has(streamId)) continue;
      const { runs } = this.state.stream(streamId);
      yield* visit(records, 1, (record) => runs.push(required(rows.get(record), 'every loaded run has a row')));
    }
  }

  /** Each group is sorted by itself, which one sort of all runs could not do in slices. */
  *#runsBy(owner: 'object_number' | 'stream_id', order: 'byte_offset' | 'position'): Sliced<Map<number, RunRecord[]>> {
    const groups = new Map<number, RunRecord[]>();
    yield* visit(this.#runs.values(), 1, (record) => groups.getOrInsert(record[owner], []).push(record));
    for (const group of groups.values()) yield group.sort((left, right) => left[order] - right[order]).length;
    return groups;
  }

  #makeRow(record: RunRecord): number {
    const { state } = this;
    const { object_number: number, stream_id: streamId } = record;
    if (!state.objects.has(number)) this.#putObject(unlockedObject(number));
    const object = state.object(number);
    const { liveBytes, liveRuns, liveTrackingBytes } = object;
    const row = addRun(state, object, keptRunOf(record), record.end_offset);
    // The object's own row already counts this run, and those that are not loaded.
    object.liveBytes = liveBytes;
    object.liveRuns = liveRuns;
    object.liveTrackingBytes = liveTrackingBytes;
    if (this.lockedStreams.size === 0) return row;
    const positions = this.positions.get(streamId) ?? new Map<string, number>();
    positions.set(runKey(number, record.byte_offset), record.position);
    this.positions.set(streamId, positions);
    return row;
  }

  /** Gives the runs that the events made their positions. */
  *place(): Sliced<void> {
    for (const stream of this.state.streams.values()) {
      const keys: string[] = [];
      for (let index = 0; index < stream.runs.length; index += 1) {
        const row = stream.runs.at(index);
        keys.push(runKey(this.state.runs.get(row, RUN.objectNumber), this.state.runs.get(row, RUN.byteOffset)));
      }
      const { streamId } = stream;
      const known = this.positions.get(streamId) ?? new Map<string, number>();
      const { positions, next } = placeRuns(keys, known, this.nextPositions.get(streamId) ?? 1);
      for (const [index, key] of keys.entries()) known.set(key, required(positions[index], 'every run has a place'));
      this.positions.set(streamId, known);
      this.nextPositions.set(streamId, next);
      yield RUN_WORK * known.size + 1;
    }
  }
}

/** Stands in for an object of which only the number matters: the owner of a run that stays as it is. */
function unlockedObject(number: number): ObjectRow {
  return { ...newObjectRow(number, 0, 0), state: 'committed', bytes: 1, liveBytes: 1, liveRuns: 1 };
}
