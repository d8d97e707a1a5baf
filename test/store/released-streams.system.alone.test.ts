/** Streams that nothing refers to, with the real garbage collector. */
import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SeededRandom } from '../../src/base/random.ts';
import { openEmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import { attachProducer, type OpenOptions, type Store, type Stream } from '../../src/index.ts';
import { RECENT_STREAMS } from '../../src/store/stream-registry.ts';
import { coordinatorBehind, SimulatedDisk, UnreliableService } from '../../src/testing/index.ts';
import { asShared } from '../../src/testing/memory-coordinator.ts';
import { until } from '../support/child-processes.ts';
import { collectGarbage } from '../support/garbage.ts';
import { SEED } from '../support/seed.ts';
import { useThreads } from '../support/single-thread.ts';
import { coded, numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const MODES = {
  'with a WAL': { wal: { ...SMALL_WAL, slotBytes: 1024 * 1024 } },
  'without a WAL': { wal: false, diskless: { slots: 3, slotBytes: 64 * 1024, interval: 2 } },
} as const;
const OTHERS = numbered(RECENT_STREAMS, 'other ');
// Stores then size themselves for a heap in which no more than those stay open.
process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --max-old-space-size=64`;

/** Uses streams without ever holding one. */
class Subject {
  readonly store: Store;
  readonly #handles = new Map<string, WeakRef<Stream>>();
  #others: Stream[] = [];

  constructor(store: Store) {
    this.store = store;
  }

  async use<T>(name: string, work: (stream: Stream) => T): Promise<Awaited<T>> {
    const stream = await this.store.stream(name);
    this.#handles.set(name, new WeakRef(stream));
    return await work(stream);
  }

  /** Ends the streams' time among the recently used ones, and collects. Returns the names that are still open. */
  async collect(): Promise<string[]> {
    this.#others = await Promise.all(OTHERS.map((name) => this.store.stream(name)));
    assert.equal(this.#others.length, RECENT_STREAMS);
    // Streams whose tracking is still to be counted stay open.
    this.store.stats();
    await nextTurn();
    collectGarbage();
    return [...this.#handles].filter(([, handle]) => handle.deref() !== undefined).map(([name]) => name);
  }

  async released(): Promise<void> {
    await until('all streams are released', async () => (await this.collect()).length === 0, 30_000);
  }
}

async function subjectOf(t: TestContext, options: Partial<OpenOptions> = MODES['with a WAL']): Promise<Subject> {
  const tracking = { maxInterval: 3_600_000 };
  return new Subject(await new StoreFolder(t).open({ tracking, ...options }));
}

for (const [mode, options] of Object.entries(MODES)) {
  suite(`released streams ${mode}`, () => {
    test('go on with their records, offsets and publishing ids, and the counters stay', async (t) => {
      const subject = await subjectOf(t, options);
      await subject.use('a', async (stream) => {
        await stream.publisher('p').append(7, 'first');
        await stream.storeOffset('c', 0);
      });
      await subject.store.flush();
      await subject.released();
      await until('the release is reported', async () => subject.store.stats().tracking?.references === 0);
      assert.equal(subject.store.stats().tracking?.deltas, 1);
      const stream = await subject.store.stream('a');
      assert.equal(await stream.queryOffset('c'), 0);
      assert.deepEqual(await stream.publisher('p').append(7, 'again'), { offset: 0, duplicate: true });
      assert.equal(await stream.append('second'), 1);
    });

    test('whatever came from a handle keeps it the one handle, and learns of the deletion', async (t) => {
      const subject = await subjectOf(t, options);
      const handle = await subject.use('handle', (stream) => stream);
      const publisher = await subject.use('publisher', (stream) => stream.publisher('p'));
      const json = await subject.use('json', (stream) => stream.json<number>());
      const writable = await subject.use('writable', (stream) => stream.writable());
      const follower = await subject.use('follower', (stream) => stream.read({ follow: true }));
      await subject.use('nothing', () => undefined);
      assert.deepEqual(await subject.collect(), ['handle', 'publisher', 'json', 'writable', 'follower']);
      assert.equal(await subject.store.stream('handle'), handle);
      assert.equal(await subject.use('publisher', (stream) => stream.publisher('p')), publisher);
      await subject.use('follower', (stream) => stream.append('new'));
      assert.equal(((await follower.next()).value as { offset: number }).offset, 0);
      await follower.return?.();
      writable.destroy();
      await subject.store.deleteStream('json');
      await assert.rejects(json.append(1), coded('ERR_MILLRACE_STREAM_NOT_FOUND', 'was deleted'));
    });

    test('remember which publishing ids were refused', async (t) => {
      const subject = await subjectOf(t, options);
      await subject.use('a', async (stream) => {
        await stream.publisher('p').append(0, 'taken');
        await assert.rejects(stream.publisher('p').append(1, 'refused', { timestamp: NaN }));
        await stream.publisher('p').append(2, 'taken');
      });
      await subject.store.flush();
      await subject.released();
      const late = subject.use('a', (stream) => stream.publisher('p').append(1, 'late'));
      await assert.rejects(late, coded('ERR_MILLRACE_INVALID_ARGUMENT', 'is not stored'));
    });

    test('behave as a model says, when handles are dropped between all steps', async (t) => {
      const subject = await subjectOf(t, options);
      const random = new SeededRandom(SEED);
      const models = numbered(12, 'stream ').map((name) => new Model(name, 'diskless' in options));
      let releases = 0;
      for (let round = 0; round < 25; round += 1) {
        for (let step = 0; step < 10; step += 1) await models[random.below(models.length)]?.step(subject, random);
        if (random.below(3) === 0) await subject.store.flush();
        releases += models.length - (await subject.collect()).length;
        // Some are opened again before their release is reported.
        if (random.below(2) === 0) await nextTurn();
        for (const model of models) await subject.use(model.name, (stream) => model.check(stream));
      }
      assert.ok(releases > models.length, `${releases} releases`);
      await subject.store.flush();
      assert.deepEqual((await subject.store.verify()).problems, []);
    });
  });
}

test('unflushed records keep no stream open, while buffered or unflushed tracking and truncations do', async (t) => {
  const subject = await subjectOf(t);
  for (const name of ['records', 'buffered', 'written', 'published', 'truncated']) {
    await subject.use(name, (stream) => stream.appendMany(['a', 'b']));
  }
  await subject.use('buffered', (stream) => stream.storeOffset('c', 0));
  await subject.use('written', (stream) => stream.storeOffset('c', 0, { durable: true }));
  await subject.use('published', (stream) => stream.publisher('p').append(0, 'c'));
  await subject.use('truncated', (stream) => stream.truncate({ after: 0 }));
  assert.deepEqual(await subject.collect(), ['buffered', 'written', 'published', 'truncated']);
  assert.equal(subject.store.stats().flush?.segments, 0);
  assert.equal(await subject.use('records', (stream) => stream.append('c')), 2);
  await subject.store.flush();
  await subject.released();
});

test('appends that are not committed yet keep their order when the stream is opened again', async (t) => {
  const subject = await subjectOf(t, { wal: false, diskless: { interval: 60_000 } });
  const appends: Promise<number>[] = [];
  for (const value of ['a', 'b', 'c']) {
    await subject.use('a', (stream) => appends.push(stream.append(value)));
    await subject.released();
  }
  await subject.store.flush();
  assert.deepEqual(await Promise.all(appends), [0, 1, 2]);
  assert.deepEqual(await subject.use('a', (stream) => texts(stream.read())), ['a', 'b', 'c']);
});

test('what recovery found of a stream does not come back after a release', async (t) => {
  const folder = new StoreFolder(t);
  const stream = await (await folder.open()).stream('a');
  await stream.storeOffset('c', await stream.append('before'), { durable: true });
  const subject = new Subject(await folder.openKilled());
  await subject.use('a', async (again) => again.storeOffset('c', await again.append('after')));
  await subject.store.flush();
  await subject.released();
  assert.equal(await subject.use('a', (again) => again.queryOffset('c')), 1);
  assert.equal(await subject.use('a', (again) => again.append('last')), 2);
});

test('a stream stays open while a producer has it', async (t) => {
  useThreads(t);
  const subject = await subjectOf(t);
  await subject.use('a', (stream) => stream.append('store'));
  const producer = await attachProducer(await subject.store.producer());
  const held = await producer.stream('a');
  assert.equal(await producer.stream('a'), held);
  await held.publisher('p').append(3, 'producer');
  assert.deepEqual(await subject.collect(), ['a']);
  await held.release();
  await subject.released();
  assert.equal(await subject.use('a', (stream) => stream.publisher('p').lastPublishingId()), 3);
  assert.equal(await (await producer.stream('a')).append('again'), 2);
  await producer.close();
});

test('retention frees the runs of a released stream that are kept for its tracking', async (t) => {
  const subject = await subjectOf(t, { tracking: {} });
  const { store } = subject;
  await subject.use('a', async (stream) => {
    await stream.storeOffset('c', await stream.append('old', { timestamp: 1 }));
    await stream.configure({ retention: { maxBytes: 10 } });
  });
  await store.flush();
  await subject.released();
  await subject.use('a', (stream) => stream.append('long enough to push the old record out'));
  await subject.released();
  await until('a snapshot is written', async () => {
    await store.flush();
    return store.stats().tracking?.snapshots === 1;
  });
  const { firstOffset, heldBytes } = await subject.use('a', (stream) => stream.info());
  assert.deepEqual([firstOffset, heldBytes], [1, 0]);
  assert.equal(await subject.use('a', (stream) => stream.queryOffset('c')), 0);
});

test('a deletion that fails leaves the stream to a new handle, and appends keep their order', async (t) => {
  const place = { fileSystem: new SimulatedDisk(), directory: '/manifest', storeId: new Uint8Array(16).fill(1) };
  const coordinator = coordinatorBehind(
    await openEmbeddedCoordinator(place).then(asShared),
    new UnreliableService(new SeededRandom(1), {}),
  );
  const deleteStream = (): Promise<never> => Promise.reject(new Error('not now'));
  const failing = new Proxy(coordinator, {
    get: (target, name): unknown => (name === 'deleteStream' ? deleteStream : Reflect.get(target, name)),
  });
  const { store } = await subjectOf(t, { ...MODES['without a WAL'], coordinator: { open: async () => failing } });
  const first = (await store.stream('a')).append('first');
  await assert.rejects(store.deleteStream('a'), /not now/);
  const second = (await store.stream('a')).append('second');
  assert.deepEqual([await first, await second], [0, 1]);
});

class Model {
  readonly name: string;
  readonly #isDiskless: boolean;
  /** By offset, trimmed ones included. */
  #values: string[] = [];
  #firstOffset = 0;
  #epoch = 0;
  #consumer: number | undefined;
  #published: { readonly id: number; readonly offset: number } | undefined;
  #steps = 0;

  constructor(name: string, isDiskless: boolean) {
    this.name = name;
    this.#isDiskless = isDiskless;
  }

  async step(subject: Subject, random: SeededRandom): Promise<void> {
    if (random.below(30) > 0) return subject.use(this.name, (stream) => this.#change(stream, random));
    await subject.store.deleteStream(this.name);
    [this.#values, this.#firstOffset, this.#epoch, this.#consumer, this.#published] = [[], 0, 0, undefined, undefined];
  }

  async #change(stream: Stream, random: SeededRandom): Promise<void> {
    const id = (this.#steps += 1);
    const end = this.#values.length;
    const kind = random.below(end === this.#firstOffset ? 5 : 9);
    const offset = this.#firstOffset + random.below(end - this.#firstOffset);
    if (kind < 4) {
      assert.equal(await stream.append(`appended ${id}`), end);
      this.#values.push(`appended ${id}`);
    } else if (kind === 4) {
      assert.deepEqual(await stream.publisher('p').append(id, `published ${id}`), { offset: end, duplicate: false });
      this.#values.push(`published ${id}`);
      this.#published = { id, offset: end };
    } else if (kind < 7) {
      await stream.storeOffset('c', offset, { durable: kind === 5 });
      this.#consumer = offset;
    } else if (kind === 7 || this.#isDiskless) {
      await stream.trim(offset + 1);
      this.#firstOffset = offset + 1;
    } else {
      await stream.truncate({ after: offset });
      this.#values.length = offset + 1;
      this.#epoch += 1;
      if (this.#consumer !== undefined) this.#consumer = Math.min(this.#consumer, offset);
      if ((this.#published?.offset ?? 0) > offset) this.#published = undefined;
    }
  }

  async check(stream: Stream): Promise<void> {
    const { firstOffset, nextOffset, epoch } = await stream.info();
    assert.deepEqual([firstOffset, nextOffset, epoch], [this.#firstOffset, this.#values.length, this.#epoch]);
    assert.deepEqual(await texts(stream.read()), this.#values.slice(firstOffset));
    assert.equal(await stream.queryOffset('c'), this.#consumer);
    assert.equal(await stream.publisher('p').lastPublishingId(), this.#published?.id);
  }
}
