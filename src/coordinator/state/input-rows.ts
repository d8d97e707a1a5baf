/** Finds the live runs of a job's inputs by their positions. */
import type { Sliced } from '../../base/slices.ts';
import type { StreamRange } from '../job.ts';
import type { RunKey } from './event.ts';
import { rowsOfSliced } from './object-rows.ts';
import type { JobRow } from './rows.ts';
import { RUN, type RunTable } from './run-table.ts';
import type { State } from './state.ts';

export class InputRows {
  /** In the order of their bytes. */
  readonly rows: readonly number[];
  readonly #runs: RunTable;
  /** Behind the last one found: a job names the runs of an input in order. */
  #next: number = 0;

  constructor(runs: RunTable, rows: readonly number[]) {
    this.#runs = runs;
    this.rows = rows;
  }

  /** The index in `rows`, or -1 when the run has died. */
  indexOf(byteOffset: number): number {
    let low = 0;
    let high = this.rows.length;
    for (let at = this.#next % high; low < high; at = (low + high) >>> 1) {
      const found = this.#runs.get(this.rows[at] as number, RUN.byteOffset);
      if (found === byteOffset) {
        this.#next = at + 1;
        return at;
      }
      if (found < byteOffset) low = at + 1;
      else high = at;
    }
    return -1;
  }
}

/** By object number. */
export type JobRows = ReadonlyMap<number, InputRows>;

/** Runs of streams outside `range` are left out. */
export function* rowsOfJob(state: State, job: JobRow, range: StreamRange | undefined): Sliced<JobRows> {
  const inputs = new Map<number, InputRows>();
  for (const number of job.inputs) {
    const object = state.objects.get(number);
    inputs.set(
      number,
      new InputRows(state.runs, object === undefined ? [] : yield* rowsOfSliced(state, object, range)),
    );
    yield 2;
  }
  return inputs;
}

/** The live row, or `undefined` when the run has died. */
export function findRow(inputs: JobRows, { objectNumber, byteOffset }: RunKey): number | undefined {
  const input = inputs.get(objectNumber);
  return input?.rows[input.indexOf(byteOffset)];
}
