/** Retention against clocks that jump and truncations that wait, with a coordinator in memory. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { type LocalCoordinator, openEmbeddedCoordinator } from '../../../src/coordinator/embedded-coordinator.ts';
import type { Retention } from '../../../src/record/stream-config.ts';
import { ClockTrust } from '../../../src/deletion/retention/clock-trust.ts';
import type { Trimming } from '../../../src/deletion/retention/trimming.ts';
import { SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { retentionOf } from '../../support/retention.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = 1_700_000_000_000;

class Bench {
  readonly clock: ManualClock = new ManualClock(START);
  readonly truncated = new Set<number>();
  readonly trimmed: [number, number][];
  readonly enforce: () => Promise<void>;
  readonly trimming: Trimming;
  readonly coordinator: LocalCoordinator;

  static async open(): Promise<Bench> {
    const clock = new ManualClock(START);
    const coordinator = await openEmbeddedCoordinator({
      fileSystem: new SimulatedDisk({ directories: ['/wal'] }),
      directory: join('/', 'wal', 'manifest'),
      storeId: new Uint8Array(16),
      clock,
      random: new SeededRandom(1),
    });
    return new Bench(coordinator, clock);
  }

  private constructor(coordinator: LocalCoordinator, clock: ManualClock) {
    this.coordinator = coordinator;
    this.clock = clock;
    const made = retentionOf(coordinator, clock, { hasTruncations: (streamId) => this.truncated.has(streamId) });
    this.trimming = made.trimming;
    this.trimmed = made.trimmed;
    this.enforce = () => made.retention.trimRuns();
  }

  async stream(name: string, retention: Retention): Promise<number> {
    const config = { compression: 'lz4', cleanup: 'delete', retention } as const;
    return (await this.coordinator.createStream(name, config)).stream.streamId;
  }

  /** A run of ten records with the present time. */
  async commit(streamId: number): Promise<void> {
    const { nextOffset } = await this.coordinator.streamTotals(streamId);
    const [key = ''] = (await this.coordinator.reserveObjects(1)).keys;
    const timestamp = this.clock.now();
    const run = { streamId, firstOffset: nextOffset, nextOffset: nextOffset + 10, records: 10, userBytes: 1_000 };
    const place = { byteOffset: 64, byteLength: 500, chunks: 1, trackingBytes: 0, epoch: 0 };
    const runs = [{ ...run, ...place, firstTimestamp: timestamp, lastTimestamp: timestamp }];
    await this.coordinator.commitObject({ key, bytes: 1_000, checksum: '0'.repeat(16), runs });
  }

  async first(streamId: number): Promise<number> {
    return (await this.coordinator.streamTotals(streamId)).firstOffset;
  }
}

test('a clock that jumps a day ahead and back expires nothing', async () => {
  const bench = await Bench.open();
  const streamId = await bench.stream('a', { maxAge: HOUR });
  for (let run = 0; run < 3; run += 1) await bench.commit(streamId);
  bench.clock.jump(START + DAY);
  await bench.enforce();
  // The coordinator takes over the wrong time with the next commit, and never goes back.
  await bench.commit(streamId);
  bench.clock.advance(1_000);
  await bench.enforce();
  bench.clock.jump(START + 5_000);
  for (let round = 0; round < 30; round += 1) {
    bench.clock.advance(60_000);
    await bench.commit(streamId);
    await bench.enforce();
  }
  assert.equal(await bench.first(streamId), 0);
  // Once the wall clock is where the coordinator's time is, age counts again: up to the run with the wrong time.
  bench.clock.advance(DAY);
  await bench.commit(streamId);
  await bench.enforce();
  assert.equal(await bench.first(streamId), 30);
});

test('a clock that goes back by less than a minute makes no new record look old', async () => {
  const bench = await Bench.open();
  await bench.commit(await bench.stream('other', {}));
  const streamId = await bench.stream('a', { maxAge: 30_000 });
  bench.clock.jump(START - 50_000);
  await bench.commit(streamId);
  await bench.enforce();
  assert.equal(await bench.first(streamId), 0);
  bench.clock.advance(50_000);
  await bench.enforce();
  assert.equal(await bench.first(streamId), 10);
});

test('a jump that lasts is believed after ten minutes', async () => {
  const bench = await Bench.open();
  const streamId = await bench.stream('a', { maxAge: HOUR });
  for (let run = 0; run < 3; run += 1) await bench.commit(streamId);
  bench.clock.jump(START + DAY);
  await bench.enforce();
  bench.clock.advance(599_000);
  await bench.enforce();
  assert.equal(await bench.first(streamId), 0);
  bench.clock.advance(1_000);
  await bench.enforce();
  assert.equal(await bench.first(streamId), 30);
});

test('bytes are judged whatever the clock does', async () => {
  const bench = await Bench.open();
  const aged = await bench.stream('aged', { maxAge: HOUR });
  const sized = await bench.stream('sized', { maxBytes: 1_000 });
  for (let run = 0; run < 3; run += 1) for (const streamId of [aged, sized]) await bench.commit(streamId);
  bench.clock.jump(START - DAY);
  await bench.enforce();
  assert.deepEqual([await bench.first(aged), await bench.first(sized)], [0, 20]);
});

test('a clock that runs a little fast or slow is trusted', () => {
  const clock = new ManualClock(START);
  const trust = new ClockTrust(clock);
  for (let round = 0; round < 100; round += 1) {
    clock.advance(10_000);
    clock.jump(clock.now() + (round % 2 === 0 ? 50_000 : -30_000));
    assert.equal(trust.check(), true);
  }
  clock.jump(clock.now() - DAY);
  assert.equal(trust.check(), false);
});

test('streams with a truncation in the ring are left alone, others are not', async () => {
  const bench = await Bench.open();
  const truncated = await bench.stream('cut', { maxBytes: 1 });
  const whole = await bench.stream('whole', { maxBytes: 1 });
  for (let run = 0; run < 3; run += 1) for (const streamId of [truncated, whole]) await bench.commit(streamId);
  bench.truncated.add(truncated);
  await bench.enforce();
  assert.deepEqual([await bench.first(truncated), await bench.first(whole)], [0, 20]);
  assert.deepEqual(bench.trimmed, [[whole, 20]]);
  bench.truncated.clear();
  await bench.enforce();
  assert.equal(await bench.first(truncated), 20);
});

test('a trim ahead of the flush is reported again once the flush has completed it', async () => {
  const bench = await Bench.open();
  const streamId = await bench.stream('a', {});
  await bench.trimming.trim(streamId, () => bench.coordinator.trimUnflushed(streamId, 15, 0));
  for (const reports of [1, 2, 2]) {
    await bench.commit(streamId);
    await bench.enforce();
    assert.deepEqual(bench.trimmed, Array(reports).fill([streamId, 15]));
  }
});

test('requests while one waits for its turn become one, and work that excludes trims does', async () => {
  const bench = await Bench.open();
  const streamId = await bench.stream('a', { maxBytes: 1 });
  for (let run = 0; run < 3; run += 1) await bench.commit(streamId);
  let release = (): void => undefined;
  const exclusive = bench.trimming.exclusively(
    () =>
      new Promise<void>((resolve) => {
        release = resolve;
      }),
  );
  const requests = [bench.enforce(), bench.enforce()];
  assert.equal(requests[0], requests[1]);
  await new Promise(setImmediate);
  assert.equal(await bench.first(streamId), 0);
  release();
  await Promise.all([exclusive, ...requests]);
  assert.equal(await bench.first(streamId), 20);
  assert.deepEqual(bench.trimmed, [[streamId, 20]]);
});

test('without any limit nothing is asked of the coordinator', async () => {
  const bench = await Bench.open();
  const streamId = await bench.stream('a', {});
  await bench.commit(streamId);
  bench.coordinator.findManyRuns = () => assert.fail('nothing to enforce');
  await bench.enforce();
});

test("an enforcement that fails stands in nobody's way", async (t) => {
  const bench = await Bench.open();
  const streamId = await bench.stream('a', { maxBytes: 1 });
  for (let run = 0; run < 2; run += 1) await bench.commit(streamId);
  const enforce = t.mock.method(bench.coordinator, 'trim');
  enforce.mock.mockImplementationOnce(() => Promise.reject(new Error('away')));
  await assert.rejects(bench.enforce(), { message: 'away' });
  await bench.enforce();
  assert.equal(await bench.first(streamId), 10);
});

test('a stream that is deleted before its turn comes is nothing to stop at', async () => {
  const bench = await Bench.open();
  const names = ['gone', 'cut', 'kept'];
  const [gone = 0, truncated = 0, kept = 0] = await Promise.all(
    names.map((name) => bench.stream(name, { maxBytes: 1 })),
  );
  for (const streamId of [gone, truncated, kept]) for (let run = 0; run < 2; run += 1) await bench.commit(streamId);
  bench.truncated.add(truncated);
  const { coordinator } = bench;
  const list = coordinator.streams.bind(coordinator);
  coordinator.streams = async (filter) => {
    const streams = await list(filter);
    await coordinator.deleteStream(gone);
    return streams;
  };
  await bench.enforce();
  assert.deepEqual(bench.trimmed, [[kept, 10]]);
});

test('a truncation that waits holds up only its own stream, which retention leaves alone', async () => {
  const bench = await Bench.open();
  const { trimming, coordinator } = bench;
  const [truncated, other] = [await bench.stream('cut', { maxBytes: 1 }), await bench.stream('other', { maxBytes: 1 })];
  for (const streamId of [truncated, truncated, other, other]) await bench.commit(streamId);
  let place = (): void => undefined;
  const placed = new Promise<void>((resolve) => (place = resolve));
  const calls = [
    trimming.truncate(truncated, () => placed),
    trimming.trim(truncated, () => coordinator.trim(truncated, 3)),
  ];
  const after = trimming.exclusively(() => bench.first(truncated));
  await Promise.all([bench.enforce(), trimming.trim(other, () => coordinator.trim(other, 15))]);
  assert.deepEqual([await bench.first(truncated), await bench.first(other)], [0, 15]);
  place();
  await Promise.all(calls);
  assert.equal(await after, 3);
});

test('a look at the unflushed trims of many streams lets the event loop run', async () => {
  const bench = await Bench.open();
  const ids = await Promise.all(Array.from({ length: 2_000 }, (_, index) => bench.stream(`s${index}`, {})));
  await Promise.all(ids.map((id) => bench.trimming.trim(id, () => bench.coordinator.trimUnflushed(id, 1, 0))));
  let turns = 0;
  let next = setImmediate(function count() {
    turns += 1;
    next = setImmediate(count);
  });
  await bench.enforce();
  clearImmediate(next);
  assert.ok(turns >= 5, `${turns} turns`);
});
