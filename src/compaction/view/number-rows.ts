/** A growing table of numbers outside the heap, in which the view keeps data for each run. */
import { small } from '../../record/run-columns.ts';
import { partition } from '../../segment/footer.ts';

const NO_CELLS = new Float64Array(0);

export class NumberRows {
  length = 0;
  #columns = 0;
  #cells: Float64Array = NO_CELLS;

  /** Appends a row. All rows must have the same number of columns. */
  add(...row: number[]): void {
    const at = this.length * row.length;
    if (at === this.#cells.length) {
      const larger = new Float64Array(Math.max(row.length, 2 * at));
      larger.set(this.#cells);
      this.#cells = larger;
    }
    for (let column = 0; column < row.length; column += 1) this.#cells[at + column] = row[column] as number;
    this.#columns = row.length;
    this.length += 1;
  }

  get(row: number, column: number): number {
    return small(this.#cells[row * this.#columns + column] as number);
  }

  set(row: number, column: number, value: number): void {
    this.#cells[row * this.#columns + column] = value;
  }

  /** Returns the first row with this value in the column, which must be sorted in ascending order. */
  find(column: number, value: number): number | undefined {
    return findSorted(this.length, (row) => this.get(row, column), value);
  }

  toUint32Array(): Uint32Array {
    return new Uint32Array(this.#cells.subarray(0, this.length * this.#columns));
  }
}

/** Returns the first index of `value` among `length` ascending values. */
export function findSorted(length: number, valueAt: (index: number) => number, value: number): number | undefined {
  const low = partition(0, length, (index) => valueAt(index) < value);
  return low < length && valueAt(low) === value ? low : undefined;
}
