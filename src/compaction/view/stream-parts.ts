/**
 * The parts of the keyed streams in one object. They are stored as rows of numbers outside the heap, because a store
 * can have millions.
 */
import type { FoundRun } from '../../coordinator/coordinator.ts';
import { KEY_TIMES, type KeyCompaction } from '../../record/key-compaction.ts';
import { type Mutable, small } from '../../record/run-columns.ts';
import { ripeAt } from '../common/key-lag.ts';
import { NumberRows } from './number-rows.ts';

/** The live runs of one stream in one object. */
export interface StreamPart {
  readonly streamId: number;
  /** The range of offsets from the first of these runs to the last. Other objects may hold some offsets in between. */
  readonly firstOffset: number;
  readonly endOffset: number;
  readonly bytes: number;
  readonly records: number;
  /** Smallest timestamp of its records; `Infinity` without any. */
  readonly firstTimestamp: number;
  /** This field and the next are settings of the part's stream. */
  readonly deletionDeadline: number | undefined;
  readonly hasMaxBytes: boolean;
  /** Set only if the stream has `keyCompaction` settings. */
  readonly times: PartTimes | undefined;
}

interface PartTimes extends KeyCompaction {
  /** The time at which the part's first run with records is ripe, and the time at which all its runs are. */
  readonly firstRipeAt: number;
  readonly allRipeAt: number;
}

type PartRun = Pick<
  FoundRun,
  'streamId' | 'firstOffset' | 'endOffset' | 'byteLength' | 'records' | 'firstTimestamp' | 'lastTimestamp'
>;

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
const TIME = { index: 0, minLag: 1, maxLag: 2, tombstoneRetention: 3, firstRipeAt: 4, allRipeAt: 5 };
const NO_ROWS = new Float64Array(0);

/** The parts are sorted by stream id. They are all added before any planner sees them. */
export class StreamParts {
  length = 0;
  /** The total bytes of all parts. */
  bytes = 0;
  /** Among the parts with records: the shortest deletion deadline, and the earliest first timestamp plus deadline. */
  shortestDeadline: number = Infinity;
  earliestDue: number = Infinity;
  /** The shortest `maxLag` among the parts with records. */
  shortestLag: number = Infinity;
  /**
   * The number of runs of streams with a `minLag` that directly follow another run in this object. A job has left them
   * unjoined, so that the older run can ripen earlier.
   */
  heldRuns = 0;
  #rows: Float64Array = NO_ROWS;
  /**
   * The `keyCompaction` times, with rows only for the parts that have them, to save memory. `Infinity` stands for an
   * option that is not set.
   */
  readonly #times = new NumberRows();
  #shortestRetention = Infinity;
  #usesStoreRetention = false;

  /** Adds a run. Runs must come in their order within the segment. */
  add(run: PartRun, deletionDeadline: number = Infinity, hasMaxBytes: boolean = false, times?: KeyCompaction): void {
    const isNew = this.length === 0 || this.streamIdAt(this.length - 1) !== run.streamId;
    if (isNew) this.#begin(run, deletionDeadline);
    const index = this.length - 1;
    if (!isNew && times?.minLag !== undefined && run.firstOffset === this.#get(index, COLUMN.endOffset))
      this.heldRuns += 1;
    const at = index * COLUMNS;
    this.#rows[at + COLUMN.endOffset] = Math.max(this.#get(index, COLUMN.endOffset), run.endOffset);
    this.#rows[at + COLUMN.bytes] = this.#get(index, COLUMN.bytes) + run.byteLength;
    this.#rows[at + COLUMN.records] = this.#get(index, COLUMN.records) + run.records;
    this.#rows[at + COLUMN.hasMaxBytes] = Number(hasMaxBytes);
    this.bytes += run.byteLength;
    this.#usesStoreRetention ||= times?.tombstoneRetention === undefined;
    if (times !== undefined) this.#addTimes(run, times, isNew);
    if (run.records === 0) return;
    this.#rows[at + COLUMN.firstTimestamp] = Math.min(this.#get(index, COLUMN.firstTimestamp), run.firstTimestamp);
    this.shortestDeadline = Math.min(this.shortestDeadline, deletionDeadline);
    this.earliestDue = Math.min(this.earliestDue, run.firstTimestamp + deletionDeadline);
  }

  /**
   * Returns the shortest `tombstoneRetention` among the streams, or `Infinity` without any. A stream that sets none has
   * that of the store.
   */
  tombstoneRetention(ofStore: number): number {
    return Math.min(this.#shortestRetention, this.#usesStoreRetention ? ofStore : Infinity);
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
      times: this.#timesAt(index),
    };
  }

  #addTimes(run: PartRun, times: KeyCompaction, isNew: boolean): void {
    const { minLag = Infinity, maxLag = Infinity, tombstoneRetention = Infinity } = times;
    const rows = this.#times;
    if (isNew) rows.add(this.length - 1, minLag, maxLag, tombstoneRetention, -Infinity, -Infinity);
    this.#shortestRetention = Math.min(this.#shortestRetention, tombstoneRetention);
    // The row is missing if the stream was given `keyCompaction` while its runs were being read. The next view then
    // reads the object again.
    const row = rows.find(TIME.index, this.length - 1);
    if (row === undefined || run.records === 0) return;
    const at = ripeAt(run, times.minLag);
    if (rows.get(row, TIME.firstRipeAt) === -Infinity) rows.set(row, TIME.firstRipeAt, at);
    rows.set(row, TIME.allRipeAt, Math.max(rows.get(row, TIME.allRipeAt), at));
    this.shortestLag = Math.min(this.shortestLag, maxLag);
  }

  #timesAt(index: number): PartTimes | undefined {
    const rows = this.#times;
    const row = rows.length === 0 ? undefined : rows.find(TIME.index, index);
    if (row === undefined) return undefined;
    const times: Mutable<PartTimes> = {
      firstRipeAt: rows.get(row, TIME.firstRipeAt),
      allRipeAt: rows.get(row, TIME.allRipeAt),
    };
    for (const name of KEY_TIMES) if (rows.get(row, TIME[name]) < Infinity) times[name] = rows.get(row, TIME[name]);
    return times;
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
