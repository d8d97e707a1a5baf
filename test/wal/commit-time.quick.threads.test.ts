import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { CommitTime } from '../../src/wal/commit-time.ts';

/** What is known after commits of so many milliseconds each. */
function after(bytes: number, commits: readonly number[], time: CommitTime = new CommitTime()): number {
  for (const took of commits) time.note(bytes, took);
  return time.estimate;
}

describe('the time of a small commit', () => {
  it('is at most what a large one took', () => {
    assert.equal(after(MIB, [10]), 10);
    assert.equal(after(MIB, [10, 2]), 2);
  });

  it('does not grow by large ones, however many', () => {
    const time = new CommitTime();
    after(4 * KIB, [1], time);
    assert.equal(after(MIB, new Array<number>(100).fill(8), time), 1);
  });

  it('follows the small ones, and hardly notices a single slow one', () => {
    assert.equal(after(64 * KIB, [3, 1]), 1);
    assert.equal(after(64 * KIB, [3, 1, 50]), 1.25);
    assert.equal(after(64 * KIB, [1, ...new Array<number>(20).fill(5)]), 5);
  });
});
