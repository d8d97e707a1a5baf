/**
 * The run rows of one stream in offset order. Runs arrive at the end and leave at the front, both in amortised
 * constant time; a job replaces a stretch in the middle.
 */
import { assert } from '../../base/assert.ts';

/** A typed array costs 200 bytes before its first element, and most streams of a large store have a few runs. */
const PLAIN_CAPACITY_MAX = 32;

type Rows = number[] | Uint32Array;

export class RunList {
  /** A number is the only row. */
  #rows: number | Rows = 0;
  #head = 0;
  #length = 0;
  /** Places below held the same rows when `takeChanged` was last called. */
  #unchanged = 0;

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
    return typeof this.#rows === 'number' ? this.#rows : (this.#rows[this.#head + index] as number);
  }

  push(row: number): void {
    if (this.#length === 0) {
      this.#rows = row >>> 0;
      this.#head = 0;
      this.#unchanged = 0;
    } else {
      const rows = this.withRoom(1);
      rows[this.#head + this.#length] = row >>> 0;
    }
    this.#length += 1;
  }

  pop(): void {
    assert(this.#length > 0, 'an empty run list has no last run');
    this.#length -= 1;
    this.#unchanged = Math.min(this.#unchanged, this.#head + this.#length);
  }

  /** Removes the first `count` rows. */
  shift(count: number): void {
    assert(count <= this.#length, 'no more runs leave than there are');
    this.#head += count;
    this.#length -= count;
  }

  /** Replaces `count` rows from `index` on by `rows`. */
  replace(index: number, count: number, rows: readonly number[]): void {
    assert(index >= 0 && count >= 0 && index + count <= this.#length, 'a replaced stretch is inside its list');
    if (count === this.#length) {
      this.#length = 0;
      for (const row of rows) this.push(row);
      return;
    }
    const growth = rows.length - count;
    const target = this.withRoom(growth);
    const at = this.#head + index;
    target.copyWithin(at + rows.length, at + count, this.#head + this.#length);
    for (const [step, row] of rows.entries()) target[at + step] = row >>> 0;
    this.#length += growth;
    this.#unchanged = Math.min(this.#unchanged, at);
  }

  /**
   * The array, with room for `count` more rows. When it has none, the rows move to the front of a new one. Not a
   * `#private` method, which would add a field to every list.
   */
  private withRoom(count: number): Rows {
    const needed = this.#length + count;
    if (typeof this.#rows !== 'number' && this.#head + needed <= this.#rows.length) return this.#rows;
    const capacity = Math.max(needed, this.#length * 2);
    const rows = capacity <= PLAIN_CAPACITY_MAX ? new Array<number>(capacity).fill(0) : new Uint32Array(capacity);
    for (let index = 0; index < this.#length; index += 1) rows[index] = this.at(index);
    this.#rows = rows;
    this.#head = 0;
    this.#unchanged = 0;
    return rows;
  }
}
