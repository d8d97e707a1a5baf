/** Walks the live runs of an object. Segments are sorted by stream, so a walk over some streams can end early. */
import { atOnce, type Sliced } from '../../base/slices.ts';
import { small } from '../../record/run-columns.ts';
import type { StreamRange } from '../job.ts';
import type { ObjectRow } from './rows.ts';
import { NO_ROW, RUN } from './run-table.ts';
import type { State } from './state.ts';

/** Objects whose list does not ascend by both stream and position. The interface allows them; no segment is one. */
const unsorted = new WeakSet<ObjectRow>();
/** The last row of each object's previous page. */
const pageEnds = new WeakMap<ObjectRow, number>();

/** Before `row` is added to the end of the object's list. */
export function noteOrder({ runs }: State, object: ObjectRow, row: number): void {
  const last = object.lastRun;
  if (last === NO_ROW) return;
  const ascends =
    runs.get(last, RUN.streamId) <= runs.get(row, RUN.streamId) &&
    runs.get(last, RUN.byteOffset) < runs.get(row, RUN.byteOffset);
  if (!ascends) unsorted.add(object);
}

/** The live runs of the streams in `range`, by default of all, in the order of their bytes. */
export function rowsOf(state: State, object: ObjectRow, range?: StreamRange): number[] {
  return atOnce(rowsOfSliced(state, object, range));
}

export function* rowsOfSliced({ runs }: State, object: ObjectRow, range?: StreamRange): Sliced<number[]> {
  const { from, to } = range ?? { from: 0, to: Infinity };
  const end = unsorted.has(object) ? Infinity : to;
  const rows: number[] = [];
  let walked = 0;
  for (let row = object.firstRun; row !== NO_ROW; row = runs.get(row, RUN.nextInObject)) {
    const streamId = runs.get(row, RUN.streamId);
    if (streamId >= end) break;
    if (streamId >= from && streamId < to) rows.push(small(row));
    if (++walked % 64 === 0) yield 16;
  }
  if (unsorted.has(object))
    rows.sort((left, right) => runs.get(left, RUN.byteOffset) - runs.get(right, RUN.byteOffset));
  return rows;
}

/** The first `count` live runs from `fromByte` on. A page that follows the previous one costs only its length. */
export function pageOfRows(state: State, object: ObjectRow, fromByte: number, count: number): number[] {
  const { runs } = state;
  const byteOf = (row: number): number => runs.get(row, RUN.byteOffset);
  if (unsorted.has(object)) {
    const rest = rowsOf(state, object).filter((row) => byteOf(row) >= fromByte);
    return rest.slice(0, count);
  }
  const end = pageEnds.get(object);
  // The row may have been freed, or given to another run.
  const isLinked =
    end !== undefined && runs.get(end, RUN.streamId) !== 0 && runs.get(end, RUN.objectNumber) === object.number;
  const rows: number[] = [];
  let row = isLinked && byteOf(end) < fromByte ? end : object.firstRun;
  for (; row !== NO_ROW && rows.length < count; row = runs.get(row, RUN.nextInObject)) {
    if (byteOf(row) >= fromByte) rows.push(row);
  }
  if (rows.length > 0) pageEnds.set(object, rows.at(-1) as number);
  return rows;
}
