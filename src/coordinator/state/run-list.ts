/**
 * The run rows of one stream in offset order. Runs arrive at the end and leave at the front, both in amortised
 * constant time; a job replaces a stretch in the middle.
 */
import { assert } from '../../base/assert.ts';
import { NO_BLOCK, NumberPool } from '../../base/number-pool.ts';

export class RunList {
  readonly #pool: NumberPool;
  #block: number = NO_BLOCK;
  #head = 0;
  #length = 0;
  /** Places below held the same rows when `takeChanged` was last called. */
  #unchanged = 0;

  /** An empty list takes nothing of `pool`. */
  constructor(pool: NumberPool = new NumberPool()) {
    this.#pool = pool;
  }

  get length(): number {
    return this.#length;
  }

  /** Where the list begins in the array behind it: `at(index)` is at place `start + index`, until it is moved. */
  get start(): number {
    return this.#head;
  }

  /** The first place that has got another row, or a first one, since the last call. */
  takeChanged(): number {
    const changed = this.#unchanged;
    this.#unchanged = this.#head + this.#length;
    return changed;
  }

  at(index: number): number {
    assert(index >= 0 && index < this.#length, 'a run index is inside its list');
    return this.#pool.get(this.#block, this.#head + index) >>> 0;
  }

  push(row: number): void {
    this.fit(1);
    this.#pool.set(this.#block, this.#head + this.#length, row);
    this.#length += 1;
  }

  pop(): void {
    assert(this.#length > 0, 'an empty run list has no last run');
    this.#length -= 1;
    this.#unchanged = Math.min(this.#unchanged, this.#head + this.#length);
    this.fit(0);
  }

  /** Removes the first `count` rows. */
  shift(count: number): void {
    assert(count <= this.#length, 'no more runs leave than there are');
    this.#head += count;
    this.#length -= count;
    this.fit(0);
  }

  /** Replaces `count` rows from `index` on by `rows`. */
  replace(index: number, count: number, rows: readonly number[]): void {
    assert(index >= 0 && count >= 0 && index + count <= this.#length, 'a replaced stretch is inside its list');
    const growth = rows.length - count;
    if (growth > 0) this.fit(growth);
    const at = this.#head + index;
    this.#pool.copyWithin(this.#block, at + rows.length, at + count, this.#head + this.#length);
    for (const [step, row] of rows.entries()) this.#pool.set(this.#block, at + step, row);
    this.#length += growth;
    this.#unchanged = Math.min(this.#unchanged, at);
    this.fit(0);
  }

  /**
   * Makes room for `count` more rows, by moving to the front of a new block, or gives the block of an empty list back.
   * Not a `#private` method, which would add a field to every list.
   */
  private fit(count: number): void {
    const needed = this.#length + count;
    if (needed > 0 && this.#head + needed <= this.#pool.capacity(this.#block)) return;
    const capacity = Math.max(needed, Math.ceil(this.#length * 1.5));
    this.#block = this.#pool.resize(this.#block, this.#head, this.#head + this.#length, capacity);
    this.#head = 0;
    this.#unchanged = 0;
  }
}
