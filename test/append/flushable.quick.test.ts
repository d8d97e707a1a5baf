/**
 * When a slot generation may be flushed: a burst has the disk to itself, and nobody waits for room longer than needed.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { before, test } from 'node:test';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { MIB } from '../../src/limits/limits.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { RecordingFileSystem } from '../support/recording-file-system.ts';
import { stateOf } from '../support/state-of.ts';
import { SteppedWal } from '../support/stepped-wal.ts';

/** One of them fills a slot. */
const RECORD = '-'.repeat(40_000);

before(loadChecksum);

/**
 * Appends so many records to a ring that takes three, and writes the first. `flushable` waits for its slot generation.
 */
async function filled(records: number): Promise<{ wal: SteppedWal; flushable: Promise<void> }> {
  const wal = await SteppedWal.open();
  append(wal, records);
  await wal.turn();
  const first = wal.sealed[0]!;
  const flushable = wal.lane.whenFlushable(wal.lane.producer.positions.of(first.slotSequence, first.endPosition));
  assert.equal(await stateOf(flushable), 'pending', 'it is not durable');
  assert.ok(wal.writer.step() > RECORD.length);
  await wal.turn();
  await wal.turn();
  return { wal, flushable };
}

function append(wal: SteppedWal, records: number): void {
  for (let index = 0; index < records; index += 1) {
    wal.lane.append(wal.stream(1), RECORD, null, undefined).catch(() => undefined);
  }
}

test('a slot generation is flushed after the burst that went on behind it is durable', async () => {
  const { wal, flushable } = await filled(3);
  assert.equal(await stateOf(flushable), 'pending');
  assert.ok(wal.writer.step() > RECORD.length);
  await wal.turn();
  assert.equal(await stateOf(flushable), 'pending', 'one more is on its way');
  await wal.write();
  assert.equal(await stateOf(flushable), 'resolved');
});

test('a slot generation is flushed at once while an append waits for room', async () => {
  const { wal, flushable } = await filled(4);
  assert.equal(await stateOf(flushable), 'resolved');
  await wal.flush();
  await wal.write();
});

test('a slot generation is flushed as soon as an append begins to wait for room', async () => {
  const { wal, flushable } = await filled(3);
  assert.equal(await stateOf(flushable), 'pending');
  append(wal, 1);
  await wal.turn();
  assert.equal(await stateOf(flushable), 'resolved');
  await wal.flush();
  await wal.write();
});

test('a lane that fails in the middle of a burst takes nothing from a slot generation that is durable', async () => {
  const { wal, flushable } = await filled(3);
  assert.equal(await stateOf(flushable), 'pending');
  wal.lane.fail(new MillraceError('ERR_MILLRACE_WRITE_FAILED', 'the disk is gone'));
  await wal.turn();
  assert.equal(await stateOf(flushable), 'resolved');
});

test('a lane that is a MiB into its next slot is pressed, though the ring has room', async () => {
  const wal = await SteppedWal.open({ geometry: { slots: 4, slotBytes: 2 * MIB } });
  append(wal, 54);
  assert.deepEqual([wal.sealed.length, wal.lane.isPressed], [1, false]);
  append(wal, 26);
  assert.deepEqual([wal.sealed.length, wal.lane.isPressed], [1, true]);
  await wal.turn();
  await wal.write();
});

test('a store writes all of a burst to its log before it writes a segment', async (t) => {
  const time = new SimulatedTime();
  const fileSystem = new RecordingFileSystem(new SimulatedDisk({ now: () => time.now() }));
  const environment = new SimulatedEnvironment({ fileSystem, time });
  const wal = { slots: 4, slotBytes: 64 * 1024, flushInterval: 60_000 };
  const store = await openIn(environment, { dir: '/store', wal, compaction: false });
  t.after(() => store.close());
  const stream = await store.stream('a');
  fileSystem.calls.length = 0;
  const flushed = once(store, 'flush');
  await Promise.all([RECORD, RECORD, RECORD].map((record) => stream.append(record)));
  await flushed;
  const written = fileSystem.calls.filter(({ operation }) => operation === 'write').map(({ path }) => path);
  const lastOfLog = written.findLastIndex((path) => path.endsWith('.wal'));
  assert.ok(lastOfLog < written.findIndex((path) => path.includes('segments')), written.join('\n'));
});
