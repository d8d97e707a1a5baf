/** What one object holds of each stream. The parts are rows of numbers outside the heap, for a store has millions. */
import type { FoundRun } from '../../coordinator/coordinator.ts';
import { small } from '../../record/run-columns.ts';

/** The live runs of one stream in one object. */
export interface StreamPart {
  readonly streamId: number;
  /** Offsets from the first of them to the last; other objects may hold some in between. */
  readonly firstOffset: number;
  readonly endOffset: number;
  readonly bytes: number;
  readonly records: number;
  /** Smallest timestamp of its records; `Infinity` without any. */
  readonly firstTimestamp: number;
  /** Of its stream. */
  readonly deletionDeadline: number | undefined;
  readonly hasMaxBytes: boolean;
}

type PartRun = Pick<FoundRun, 'streamId' | 'firstOffset' | 'endOffset' | 'byteLength' | 'records' | 'firstTimestamp'>;

const COLUMN = {
  streamId: 0,
  firstOffset: 1,
  endOffset: 2,
  bytes: 3,
  records: 4,
  firstTimestamp: 5,
  deadline: 6,
  hasMaxBytes: 7,
};
const COLUMNS = 8;
const NO_ROWS = new Float64Array(0);

/** By ascending stream id. Filled once, before any planner sees it. */
export class StreamParts {
  length = 0;
  /** Of all parts. */
  bytes = 0;
  /** Among the parts with records: the shortest deletion deadline, and the earliest first timestamp plus deadline. */
  shortestDeadline: number = Infinity;
  earliestDue: number = Infinity;
  #rows: Float64Array = NO_ROWS;

  /** Runs come in the order of their segment. */
  add(run: PartRun, deletionDeadline: number = Infinity, hasMaxBytes: boolean = false): void {
    const isNew = this.length === 0 || this.streamIdAt(this.length - 1) !== run.streamId;
    if (isNew) this.#begin(run, deletionDeadline);
    const index = this.length - 1;
    const at = index * COLUMNS;
    this.#rows[at + COLUMN.endOffset] = Math.max(this.#get(index, COLUMN.endOffset), run.endOffset);
    this.#rows[at + COLUMN.bytes] = this.#get(index, COLUMN.bytes) + run.byteLength;
    this.#rows[at + COLUMN.records] = this.#get(index, COLUMN.records) + run.records;
    this.#rows[at + COLUMN.hasMaxBytes] = Number(hasMaxBytes);
    this.bytes += run.byteLength;
    if (run.records === 0) return;
    this.#rows[at + COLUMN.firstTimestamp] = Math.min(this.#get(index, COLUMN.firstTimestamp), run.firstTimestamp);
    this.shortestDeadline = Math.min(this.shortestDeadline, deletionDeadline);
    this.earliestDue = Math.min(this.earliestDue, run.firstTimestamp + deletionDeadline);
  }

  streamIdAt(index: number): number {
    return small(this.#get(index, COLUMN.streamId));
  }

  at(index: number): StreamPart {
    const deadline = this.#get(index, COLUMN.deadline);
    return {
      streamId: this.streamIdAt(index),
      firstOffset: this.#get(index, COLUMN.firstOffset),
      endOffset: this.#get(index, COLUMN.endOffset),
      bytes: this.#get(index, COLUMN.bytes),
      records: this.#get(index, COLUMN.records),
      firstTimestamp: this.#get(index, COLUMN.firstTimestamp),
      deletionDeadline: deadline === Infinity ? undefined : deadline,
      hasMaxBytes: this.#get(index, COLUMN.hasMaxBytes) === 1,
    };
  }

  #get(index: number, column: number): number {
    return this.#rows[index * COLUMNS + column] as number;
  }

  #begin({ streamId, firstOffset }: PartRun, deadline: number): void {
    const at = this.length * COLUMNS;
    if (at === this.#rows.length) {
      const larger = new Float64Array(Math.max(COLUMNS, 2 * at));
      larger.set(this.#rows);
      this.#rows = larger;
    }
    this.#rows[at + COLUMN.streamId] = streamId;
    this.#rows[at + COLUMN.firstOffset] = firstOffset;
    this.#rows[at + COLUMN.firstTimestamp] = Infinity;
    this.#rows[at + COLUMN.deadline] = deadline;
    this.length += 1;
  }
}
