/** A read from a time begins where the time does, also in the middle of a long run. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { Store, Stream } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { collect } from '../support/test-store.ts';

const RECORDS = 100;
/** Bytes that do not compress: the run has a chunk for each few records. */
const RECORD_BYTES = 20_000;
const WAL = { slots: 2, slotBytes: 4 * 1024 * 1024 };
const random = new SeededRandom(1);

interface Subject {
  readonly disk: SimulatedDisk;
  readonly store: Store;
  readonly stream: Stream;
}

/** The timestamps count up from `first`. */
async function append({ store, stream }: Subject, count: number, first: number): Promise<void> {
  const values = Array.from({ length: count }, () => random.bytes(RECORD_BYTES));
  await stream.appendMany(values.map((value, index) => ({ value, timestamp: first + index })));
  await store.flush();
}

/** One run with a hundred records, of the times from 1,000 on. */
async function start(t: TestContext): Promise<Subject> {
  const disk = new SimulatedDisk();
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  const store = await openIn(environment, { dir: '/store', wal: WAL, compaction: false });
  t.after(() => store.close());
  const subject = { disk, store, stream: await store.stream('s') };
  await append(subject, RECORDS, 1_000);
  return subject;
}

async function offsetsFrom({ stream }: Subject, timestamp: number): Promise<number[]> {
  return (await collect(stream.read({ from: { timestamp } }))).map(({ offset }) => offset);
}

test('a read from a late time leaves the chunks in front of it alone', async (t) => {
  const subject = await start(t);
  const positions: number[] = [];
  subject.disk.onCall = ({ operation, path, position }) => {
    if (operation === 'read' && path.endsWith('.seg')) positions.push(position ?? 0);
    return undefined;
  };
  assert.deepEqual(await offsetsFrom(subject, 1_095), [95, 96, 97, 98, 99]);
  assert.ok(positions.length > 0);
  assert.ok(Math.min(...positions) > (RECORDS / 2) * RECORD_BYTES, `read at ${positions.join()}`);
});

test('a time that only records behind a truncation had is looked for in what was appended there since', async (t) => {
  const subject = await start(t);
  await subject.stream.truncate({ after: 49 });
  await append(subject, 10, 1_095);
  assert.deepEqual(await offsetsFrom(subject, 1_090), [50, 51, 52, 53, 54, 55, 56, 57, 58, 59]);
});
