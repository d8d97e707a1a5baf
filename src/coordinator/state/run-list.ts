/**
 * The run rows of one stream in offset order. Runs arrive at the end and leave at the front, both in amortised
 * constant time; a job replaces a stretch in the middle.
 */
import { assert } from '../../base/assert.ts';
import { NO_BLOCK, NumberPool } from '../../base/number-pool.ts';

/** Where a list keeps its own numbers. Zeros are an empty list. */
const BLOCK = 0;
const START = 1;
const LENGTH = 2;
/** Places below held the same rows when `takeChanged` was last called. */
const UNCHANGED = 3;
export const LIST_NUMBERS = 4;

/** Makes the list at `at` one of consecutive rows. It takes no block until it changes: `BLOCK` has `~firstRow`. */
export function setConsecutive(numbers: Float64Array, at: number, firstRow: number, length: number): void {
  numbers[at + BLOCK] = ~firstRow;
  numbers[at + LENGTH] = length;
}

export class RunList {
  readonly #pool: NumberPool;
  readonly #numbers: Float64Array;
  readonly #at: number;

  /** A view of the list whose numbers begin at `at`. An empty list takes nothing of `pool`. */
  constructor(pool: NumberPool = new NumberPool(), numbers: Float64Array = new Float64Array(LIST_NUMBERS), at = 0) {
    this.#pool = pool;
    this.#numbers = numbers;
    this.#at = at;
  }

  get length(): number {
    return this.get(LENGTH);
  }

  /** Where the list begins in the array behind it: `at(index)` is at place `start + index`, until it is moved. */
  get start(): number {
    return this.get(START);
  }

  /** The first place that has got another row, or a first one, since the last call. */
  takeChanged(): number {
    const changed = this.get(UNCHANGED);
    this.set(UNCHANGED, this.start + this.length);
    return changed;
  }

  at(index: number): number {
    assert(index >= 0 && index < this.length, 'a run index is inside its list');
    const place = this.start + index;
    return this.get(BLOCK) < 0 ? ~this.get(BLOCK) + place : this.#pool.get(this.block, place) >>> 0;
  }

  push(row: number): void {
    const { length } = this;
    if (length === 0) {
      setConsecutive(this.#numbers, this.#at, row, 1);
      return;
    }
    this.fit(1);
    this.#pool.set(this.block, this.start + length, row);
    this.set(LENGTH, length + 1);
  }

  pop(): void {
    assert(this.length > 0, 'an empty run list has no last run');
    this.replace(this.length - 1, 1, []);
  }

  /** Removes the first `count` rows. */
  shift(count: number): void {
    assert(count <= this.length, 'no more runs leave than there are');
    this.set(START, this.start + count);
    this.set(LENGTH, this.length - count);
    this.fit(0);
  }

  /** Replaces `count` rows from `index` on by `rows`. */
  replace(index: number, count: number, rows: readonly number[]): void {
    assert(index >= 0 && count >= 0 && index + count <= this.length, 'a replaced stretch is inside its list');
    const growth = rows.length - count;
    this.fit(Math.max(0, growth));
    const { block, start, length } = this;
    const at = start + index;
    this.#pool.copyWithin(block, at + rows.length, at + count, start + length);
    for (const [step, row] of rows.entries()) this.#pool.set(block, at + step, row);
    this.set(LENGTH, length + growth);
    this.set(UNCHANGED, Math.min(this.get(UNCHANGED), at));
    this.fit(0);
  }

  /**
   * Makes room for `count` more rows, by moving to the front of a new block, or gives the block of an empty list back.
   * Not a `#private` method, which would add a field to every list.
   */
  private fit(count: number): void {
    const { block, start, length } = this;
    const needed = length + count;
    if (needed > 0 && start + needed <= this.#pool.capacity(block)) return;
    const firstRow = ~this.get(BLOCK);
    const capacity = Math.max(needed, Math.ceil(length * 1.5));
    const moved = this.#pool.resize(block, start, firstRow < 0 ? start + length : start, capacity);
    for (let index = 0; firstRow >= 0 && index < length; index += 1)
      this.#pool.set(moved, index, firstRow + start + index);
    this.set(BLOCK, moved - NO_BLOCK);
    this.set(START, 0);
    this.set(UNCHANGED, 0);
  }

  private get block(): number {
    return Math.max(0, this.get(BLOCK)) + NO_BLOCK;
  }

  private get(field: number): number {
    return (this.#numbers[this.#at + field] as number) | 0;
  }

  private set(field: number, value: number): void {
    this.#numbers[this.#at + field] = value;
  }
}
