import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { CompressionCost } from '../../src/wal/compression-cost.ts';
import { CompressionPolicy } from '../../src/wal/compression-policy.ts';

const BACKLOG = MIB;
const allReused = (): number => 1;

/** A policy and its disk. Costs are nanoseconds per byte. */
class Disk {
  readonly policy = new CompressionPolicy();

  write(count: number, { cost = 2, idle = 0, rawBytes = MIB, isCompressed = false } = {}): this {
    const write = { rawBytes, isCompressed, busy: (cost * rawBytes) / 1e6, idle };
    for (let index = 0; index < count; index += 1) this.policy.wrote(write);
    return this;
  }

  /** Begins compressing, and returns the MiB that are written until it ends. */
  compress(breakEven: (written: number) => number, waiting = BACKLOG): number {
    this.policy.begin();
    let written = 0;
    for (; !this.policy.ends(waiting, breakEven(written)); written += 1) this.write(1, { isCompressed: true });
    return written;
  }
}

suite('automatic WAL compression', () => {
  test('begins under a backlog on a busy disk that is slower than the compressor', () => {
    const { policy } = new Disk().write(48);
    assert.equal(policy.wouldBegin(BACKLOG, 1, allReused), true);
    assert.equal(policy.wouldBegin(64 * KIB, 1, allReused), false);
    assert.equal(policy.wouldBegin(BACKLOG, 3, allReused), false);
  });

  test('is not tried on a disk that is fast, often idle, or measured by small writes only', () => {
    for (const disk of [{ cost: 0.4 }, { idle: 1 }, { cost: 30, rawBytes: 64 * KIB }]) {
      assert.equal(new Disk().write(2_000, disk).policy.wouldBegin(BACKLOG, 0, allReused), false, JSON.stringify(disk));
    }
  });

  test('does not count the pauses between bursts as idle time', () => {
    assert.equal(new Disk().write(48, { idle: 1_000 }).policy.wouldBegin(BACKLOG, 1, allReused), true);
  });

  test('is not tried after one stall of a fast disk, but when the disk stays slow', () => {
    assert.equal(new Disk().write(8, { cost: 1_000 }).policy.wouldBegin(BACKLOG, 0, allReused), false);
    const disk = new Disk().write(256, { cost: 0.4 }).write(8, { cost: 1_000 });
    assert.equal(disk.policy.wouldBegin(BACKLOG, 0, allReused), false);
    assert.equal(disk.write(24, { cost: 1.2 }).policy.wouldBegin(BACKLOG, 0, allReused), true);
  });

  test('needs a slower disk the more it waits for processors', () => {
    const begins = (cost: number, idle: number): boolean =>
      new Disk().write(64, { cost, idle }).policy.wouldBegin(BACKLOG, 0, allReused);
    assert.deepEqual([begins(1, 0), begins(1, 0.25), begins(2, 0.5)], [true, false, true]);
  });

  test('is not tried on a disk that is busy only in half of the samples', () => {
    const disk = new Disk();
    for (let round = 0; round < 8; round += 1) disk.write(8, { idle: 2 }).write(8);
    assert.equal(disk.policy.wouldBegin(BACKLOG, 0, allReused), false);
  });

  test('goes on while it beats the raw writes and the waits between them', () => {
    const written = (breakEven: number): number => new Disk().write(64, { idle: 0.5 }).compress(() => breakEven);
    assert.equal(written(2.1), 1_024);
    assert.ok(written(2.4) <= 32);
  });

  test('is tried for bytes that the flush compresses again only on a much slower disk', (t) => {
    const noneReused = t.mock.fn(() => 0);
    const disk = new Disk().write(48, { cost: 1.5 });
    for (let asked = 0; asked < 5; asked += 1) assert.equal(disk.policy.wouldBegin(BACKLOG, 0, noneReused), false);
    assert.equal(noneReused.mock.callCount(), 1, 'frames are looked at once for each sample');
    assert.equal(disk.write(48, { cost: 1.5 }).policy.wouldBegin(BACKLOG, 0, allReused), true);
    assert.equal(new Disk().write(48, { cost: 4 }).policy.wouldBegin(BACKLOG, 0, noneReused), true);
  });

  test('ends when the queue is shallow, and begins again with the next backlog', () => {
    const disk = new Disk().write(48);
    const written = disk.compress(() => 1, 4 * KIB);
    assert.equal(written, 7);
    assert.equal(disk.policy.wouldBegin(BACKLOG, 1, allReused), true);
  });

  test('outlasts a slow start and slow moments, until the disk is due to be measured again', () => {
    const disk = new Disk().write(48);
    const written = disk.compress((mebibytes) => (mebibytes % 100 < 20 ? 4 : 1));
    assert.equal(written, 1_024);
    assert.equal(disk.policy.wouldBegin(BACKLOG, 1, allReused), false);
    assert.equal(disk.write(8).policy.wouldBegin(BACKLOG, 1, allReused), false);
    assert.equal(disk.write(40).policy.wouldBegin(BACKLOG, 1, allReused), true);
  });

  test('ends when it does not pay, and is tried again ever more rarely', () => {
    const disk = new Disk().write(48);
    for (const pause of [128, 256, 512]) {
      assert.ok(disk.compress(() => Infinity) <= 32);
      assert.equal(disk.write(pause - 1).policy.wouldBegin(BACKLOG, Infinity, allReused), false);
      assert.equal(disk.write(1).policy.wouldBegin(BACKLOG, Infinity, allReused), true);
    }
  });

  test('needs a slower disk for bytes that the flush compresses again, and never pays for random ones', () => {
    const breakEven = (storedBytes: number, reusedBytes: number): number => {
      const cost = new CompressionCost();
      cost.note({ rawBytes: 1e6, storedBytes, reusedBytes, took: 1 });
      return cost.breakEven;
    };
    assert.deepEqual([breakEven(25e4, 1e6), breakEven(25e4, 0), breakEven(1e6, 1e6)], [1, 3, Infinity]);
  });
});
