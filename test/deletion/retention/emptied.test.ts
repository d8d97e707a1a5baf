/** `retention.deleteWhenEmpty` in a whole store. */
import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { attachProducer, type OpenOptions, type Store, type Stream } from '../../../src/index.ts';
import { openIn, SimulatedDisk, SimulatedEnvironment, SimulatedTime } from '../../../src/testing/index.ts';
import { atEnd } from '../../support/at-end.ts';
import { storeBehindOutages } from '../../support/full-ring.ts';
import { openStreamsOf } from '../../support/open-streams.ts';
import { overriding, sharedStores } from '../../support/shared-stores.ts';
import { useThreads } from '../../support/single-thread.ts';
import { coded, numbered, openStore, SMALL_WAL, StoreFolder, texts } from '../../support/test-store.ts';

const DAY = 86_400_000;
const ENDING = { retention: { maxAge: DAY, deleteWhenEmpty: true } };
const GONE = coded('ERR_MILLRACE_STREAM_NOT_FOUND');

async function simulated(
  t: TestContext,
  options: Partial<OpenOptions> = {},
  disk = new SimulatedDisk(),
  time = new SimulatedTime(),
) {
  const environment = new SimulatedEnvironment({ fileSystem: disk, time });
  const store = await openIn(environment, { dir: '/store', wal: SMALL_WAL, ...options });
  atEnd(t, () => store.close().catch(() => undefined));
  const pass = async (milliseconds: number): Promise<void> => {
    time.passAtOnce(milliseconds);
    await store.compact();
  };
  return { store, disk, time, pass };
}

async function namesIn(store: Store): Promise<string[]> {
  return (await store.streams()).map(({ name }) => name);
}

/** A stream that was empty before it got the option, and so is due at once. */
async function dueStream(store: Store, name = 'order'): Promise<Stream> {
  const stream = await store.stream(name);
  await Promise.all([stream.append('old'), store.flush()]);
  await stream.trim(1);
  await stream.configure(ENDING);
  return stream;
}

const APPENDS: Record<string, (stream: Stream, store: Store) => Promise<unknown>> = {
  append: (stream) => stream.append('new'),
  appendMany: (stream) => stream.appendMany(['new']),
  'conditional append': (stream) => stream.append('new', { expectedOffset: 1 }),
  batch: (stream, store) => store.batch().append(stream, ['new']).commit(),
  publisher: async (stream) => stream.publisher('till').append(1, 'new'),
};

for (const [mode, options] of Object.entries({ WAL: {}, diskless: { wal: false as const } })) {
  suite(`deleteWhenEmpty, ${mode}`, () => {
    test('an expired stream goes with its consumers and publishers, and its name starts anew', async (t) => {
      const { store, pass } = await simulated(t, options);
      const feed = await store.feed('orders', { prefix: 'order' });
      const order = await store.stream('order', { ifNew: ENDING });
      const plain = await store.stream('plain', { ifNew: { retention: { maxAge: DAY } } });
      await store.stream('unwritten', { ifNew: ENDING });
      await order.publisher('till').lastPublishingId();
      await Promise.all([order.publisher('till').append(7, 'old'), plain.append('old'), store.flush()]);
      await order.storeOffset('billing', 0);
      await store.flush();
      const follower = assert.rejects(texts(order.read({ from: 1, follow: true })), GONE);
      await pass(DAY - 1_000);
      assert.deepEqual(await texts(order.read()), ['old']);
      await pass(2_000);
      assert.deepEqual(await namesIn(store), ['plain', 'unwritten']);
      await follower;
      await assert.rejects(order.append('late'), GONE);

      const anew = await store.stream('order');
      assert.deepEqual([anew.config.retention, await anew.offsets()], [{}, []]);
      assert.equal(await anew.publisher('till').lastPublishingId(), undefined);
      assert.equal((await Promise.all([anew.append('new'), store.flush()]))[0], 0);
      assert.deepEqual(await texts(feed.read()), ['new']);
      assert.deepEqual((await store.verify()).problems, []);
    });

    for (const [name, append] of Object.entries(APPENDS)) {
      test(`a racing ${name} is stored or refused`, async (t) => {
        const { store, time } = await simulated(t, options);
        const outcomes = new Set<boolean>();
        const after = async (ticks: number): Promise<void> => {
          for (let tick = 0; tick < ticks; tick += 1) await Promise.resolve();
        };
        for (const lead of [-64, -4, -1, 1, 2, 4, 8, 16, 32, 64, 256]) {
          const stream = await dueStream(store, `order${lead}`);
          let isStored: boolean | undefined;
          const racing = Promise.all([
            after(-lead).then(() => openStreamsOf(store).deleteEmptied([stream])),
            after(lead)
              .then(() => append(stream, store))
              .then(
                () => (isStored = true),
                (error: unknown) => {
                  isStored = false;
                  GONE(error);
                },
              ),
          ]);
          while (isStored === undefined) {
            await setImmediate();
            time.advance(10);
          }
          await racing;
          const found = await store.findStream(stream.name);
          assert.deepEqual(found && (await texts(found.read())), isStored ? ['new'] : undefined, `lead ${lead}`);
          outcomes.add(isStored);
        }
        assert.equal(outcomes.size, 2);
      });
    }

    test('a record that was flushed since the listing keeps the stream and its handle', async (t) => {
      const { store } = await simulated(t, options);
      const stream = await dueStream(store);
      await Promise.all([stream.append('new'), store.flush()]);
      await Promise.all([openStreamsOf(store).deleteEmptied([stream]), stream.append('newer'), store.flush()]);
      assert.deepEqual(await texts(stream.read()), ['new', 'newer']);
    });

    test('an opening with other options outlasts a deletion that begins meanwhile', async (t) => {
      const { store } = await simulated(t, options);
      const stream = await dueStream(store);
      const opening = store.stream('order', { ifNew: ENDING, metadata: { state: 'reopened' } });
      const [anew] = await Promise.all([opening, openStreamsOf(store).deleteEmptied([stream])]);
      assert.notEqual(anew.streamId, stream.streamId);
      assert.deepEqual(anew.config.metadata, { state: 'reopened' });
    });

    test('an opening during the deletion gets a new stream', async (t) => {
      const { store } = await simulated(t, options);
      const stream = await dueStream(store);
      const [, anew] = await Promise.all([
        openStreamsOf(store).deleteEmptied([stream]),
        store.stream('order', { ifNew: ENDING }),
      ]);
      assert.equal((await anew.info()).nextOffset, 0);
    });
  });
}

test('the option needs maxAge and a boolean, and false is the default', async (t) => {
  const { store } = await simulated(t);
  const stream = await store.stream('order', { ifNew: ENDING });
  for (const retention of [
    { maxAge: null, deleteWhenEmpty: true },
    { maxAge: 1, deleteWhenEmpty: 'yes' as never },
  ]) {
    await assert.rejects(stream.configure({ retention }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'deleteWhenEmpty'));
  }
  await stream.configure({ retention: { maxAge: DAY, deleteWhenEmpty: false } });
  assert.deepEqual((await store.streams())[0]?.config.retention, { maxAge: DAY });
});

test('a stream emptied by hand lasts until maxAge would have emptied it', async (t) => {
  const { store, pass } = await simulated(t);
  const names = ['flushed', 'truncated', 'unflushed'];
  for (const name of names) {
    const stream = await store.stream(name, { ifNew: ENDING });
    await stream.append('a');
    if (name !== 'unflushed') await store.flush();
    await (name === 'truncated' ? stream.truncate({ after: -1 }) : stream.trim(1));
  }
  await store.flush();
  await pass(DAY - 1_000);
  assert.deepEqual(await namesIn(store), names);
  await pass(2_000);
  assert.deepEqual(await namesIn(store), []);
});

test('the timer deletes, and so does a process that is too short for it', async (t) => {
  const { store, disk, time } = await simulated(t);
  await dueStream(store, 'first');
  time.advance(10_000);
  while ((await namesIn(store)).length > 0) await setImmediate();
  await (await dueStream(store, 'second')).configure({ deletionDeadline: DAY });
  await store.close();
  assert.deepEqual(await namesIn((await simulated(t, {}, disk)).store), []);
});

test('an unflushed record keeps the stream, also after a crash', async (t) => {
  const { store, disk } = await simulated(t);
  await (await dueStream(store)).append('new');
  for (const each of [store, (await simulated(t, {}, disk.copy())).store]) {
    await each.compact();
    assert.deepEqual(await texts((await each.stream('order')).read()), ['new']);
  }
});

test('an append that waits for room keeps the stream', async (t) => {
  const { store, fill, recover } = await storeBehindOutages(t);
  const stream = await dueStream(store);
  fill();
  const queued = stream.append('new');
  await openStreamsOf(store).deleteEmptied([stream]);
  recover();
  await queued;
  assert.deepEqual(await texts(stream.read()), ['new']);
});

test('a stream whose trimmed record has an early timestamp stays for maxAge', async (t) => {
  const { store, pass } = await simulated(t);
  const stream = await store.stream('order', { ifNew: ENDING });
  await Promise.all([stream.append('unset clock', { timestamp: 5 }), store.flush()]);
  await stream.trim(1);
  await pass(DAY / 2);
  assert.deepEqual(await namesIn(store), ['order']);
  await pass(DAY);
  assert.deepEqual(await namesIn(store), []);
});

test('a stream goes as soon as its record with an early timestamp has expired', async (t) => {
  const { store, pass } = await simulated(t);
  const stream = await store.stream('order', { ifNew: ENDING });
  await Promise.all([stream.append('unset clock', { timestamp: 5 }), store.flush()]);
  await pass(DAY + 60_000);
  assert.deepEqual(await namesIn(store), []);
});

test('a stream stays while a producer holds it', async (t) => {
  useThreads(t);
  const store = await openStore(t);
  const producer = await attachProducer(await store.producer());
  const stream = await dueStream(store);
  const held = await producer.stream('order');
  await store.compact();
  await held.append('new', { timestamp: 1e11 });
  assert.deepEqual(await texts(stream.read()), ['new']);
  await producer.close();
  await store.compact();
  assert.deepEqual(await namesIn(store), []);
});

test('a deletion whose write fails acknowledges no append that waited for it', async (t) => {
  for (const error of ['EIO', 'ENOSPC']) {
    const { store, disk } = await simulated(t);
    const stream = await dueStream(store);
    disk.onCall = ({ path }) => (path.endsWith('.log') ? { error } : undefined);
    const failed = { code: /^ERR_MILLRACE_/ };
    await Promise.all([
      assert.rejects(openStreamsOf(store).deleteEmptied([stream]), failed),
      assert.rejects(stream.append('new'), failed),
    ]);
  }
});

test('after a crash at any step of expiry, the next process deletes the stream', async (t) => {
  const { store, disk, time, pass } = await simulated(t);
  await (await store.stream('order', { ifNew: ENDING })).append('old');
  await store.flush();
  const crashes = [disk.copy()];
  disk.onStep = ({ path }) => {
    if (path.endsWith('.log')) crashes.push(disk.copy());
  };
  await pass(2 * DAY);
  const seen = new Set<number | undefined>();
  for (const crashed of crashes.slice()) {
    const next = (await simulated(t, {}, crashed, new SimulatedTime(time.now()))).store;
    seen.add((await (await next.findStream('order'))?.info())?.records);
    await next.compact();
    assert.deepEqual(await namesIn(next), []);
  }
  assert.deepEqual([...seen], [1, 0, undefined]);
});

test('deletions go in steps that share a write, and describe no idle stream', async (t) => {
  const { store, disk } = await simulated(t, { wal: { ...SMALL_WAL, slotBytes: 1 << 20 } });
  await Promise.all(numbered(1_000, 'idle').map((name) => store.stream(name, { ifNew: ENDING })));
  const streams = await Promise.all(numbered(4_200, 'order').map((name) => store.stream(name, { ifNew: ENDING })));
  await Promise.all(streams.map((stream) => stream.append('old', { timestamp: 1e11 })));
  await store.flush();
  const steps = t.mock.method(openStreamsOf(store), 'deleteEmptied');
  let writes = 0;
  disk.onCall = ({ operation, path }) => void (writes += Number(operation === 'write' && path.endsWith('.log')));
  await store.compact();
  assert.equal(await store.streamCount(), 1_000);
  assert.deepEqual(
    steps.mock.calls.map((call) => call.arguments[0].length),
    [...Array<number>(8).fill(512), 104],
  );
  assert.ok(writes < 20, `${writes} writes`);
});

test('a deletion by another process refuses an append under way, but no opening', async (t) => {
  let onLookup = (): Promise<void> => Promise.resolve();
  const shared = (await sharedStores()).options;
  const options = {
    ...shared,
    coordinator: overriding(shared.coordinator!, (inner) => ({
      findRuns: (...call) => onLookup().then(() => inner.findRuns(...call)),
    })),
  };
  const folder = new StoreFolder(t);
  const [one, other] = [await folder.open(options), await folder.open(options)];
  const first = await dueStream(one, 'first');
  await Promise.all([assert.rejects(first.append('new'), GONE), openStreamsOf(other).deleteEmptied([first])]);
  assert.equal(await (await one.stream('first')).append('new'), 0);
  const second = await dueStream(one, 'second');
  onLookup = () => openStreamsOf(one).deleteEmptied([second]);
  assert.equal(await (await other.stream('second')).append('new'), 0);
});
