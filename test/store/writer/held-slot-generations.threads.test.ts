/** What becomes of records whose slot generation waits for the next one before it is flushed. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { Store, Stream } from '../../../src/index.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { randomSurvival } from '../../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { texts } from '../../support/test-store.ts';

const INTERVAL = 60_000;
const WAL = { slots: 4, slotBytes: 64 * 1024, flushInterval: INTERVAL };
const OPTIONS = { dir: '/store', wal: WAL, compaction: false } as const;
const VALUE = 'x'.repeat(10_000);

interface Subject {
  readonly store: Store;
  readonly streams: readonly Stream[];
  readonly disk: SimulatedDisk;
  readonly environment: SimulatedEnvironment;
  /** Records of each segment that was committed. */
  readonly segments: number[];
}

async function start(t: TestContext): Promise<Subject> {
  const time = new SimulatedTime();
  const disk = new SimulatedDisk({ now: () => time.now() });
  const environment = new SimulatedEnvironment({ fileSystem: disk, time });
  const store = await openIn(environment, OPTIONS);
  t.after(() => store.close().catch(() => undefined));
  const segments: number[] = [];
  store.on('flush', ({ records }) => {
    segments.push(records);
  });
  const streams = [await store.stream('a'), await store.stream('b')];
  return { store, streams, disk, environment, segments };
}

/** Five records of 10 kB fill a slot of 64 KiB; the one that does not fit any more begins the next. */
async function append({ streams }: Subject, records: number): Promise<void> {
  for (let index = 0; index < records; index += 1) await streams[index % 2]?.append(VALUE);
}

async function turns(): Promise<void> {
  for (let turn = 0; turn < 200; turn += 1) await new Promise(setImmediate);
}

test('two slot generations with the same streams become one segment, with a run of each stream', async (t) => {
  const subject = await start(t);
  await append(subject, 10);
  await turns();
  assert.deepEqual(subject.segments, [], 'the first one waits');
  await append(subject, 6);
  await turns();
  assert.deepEqual(subject.segments, [10]);
  await subject.store.flush();
  for (const stream of subject.streams) {
    assert.deepEqual(
      await texts(stream.read()),
      Array.from({ length: 8 }, () => VALUE),
    );
  }
});

test('a slot generation that nothing comes after is flushed when it is old', async (t) => {
  const subject = await start(t);
  await append(subject, 7);
  await turns();
  assert.deepEqual(subject.segments, []);
  subject.environment.time.advance(INTERVAL);
  await turns();
  assert.deepEqual(subject.segments, [7]);
});

test('a slot generation that waits is flushed by flush() and by closing', async (t) => {
  const subject = await start(t);
  await append(subject, 7);
  await subject.store.flush();
  await turns();
  assert.deepEqual(subject.segments, [7]);
  await append(subject, 7);
  await subject.store.close();
  await turns();
  assert.deepEqual(subject.segments, [7, 7]);
});

test('a truncation into a slot generation that waits leaves what is below it, and what came after', async (t) => {
  const subject = await start(t);
  const [stream, other] = subject.streams as [Stream, Stream];
  await append(subject, 7);
  await stream.truncate({ after: 1 });
  await stream.append('after');
  assert.deepEqual(subject.segments, []);
  await subject.store.flush();
  await turns();
  assert.deepEqual(subject.segments, [6], 'two records were cut off');
  assert.deepEqual(await texts(stream.read()), [VALUE, VALUE, 'after']);
  assert.equal((await texts(other.read())).length, 3);
});

test('power that is lost at any step of a flush of two slot generations takes nothing that was acknowledged', async (t) => {
  const subject = await start(t);
  await append(subject, 7);
  const moments: DiskSnapshot[] = [];
  subject.disk.onStep = () => moments.push(subject.disk.snapshot());
  await subject.store.flush();
  subject.disk.onStep = undefined;
  await turns();
  assert.deepEqual(subject.segments, [7]);
  assert.ok(moments.length > 5);
  for (const [step, moment] of moments.entries()) {
    const disk = SimulatedDisk.afterPowerLoss(moment, randomSurvival(new SeededRandom(step)));
    const store = await openIn(new SimulatedEnvironment({ fileSystem: disk }), OPTIONS);
    const values = await Promise.all(['a', 'b'].map(async (name) => texts((await store.stream(name)).read())));
    assert.deepEqual(
      values.map(({ length }) => length),
      [4, 3],
      `step ${step} of ${moments.length}`,
    );
    await store.close();
  }
});
