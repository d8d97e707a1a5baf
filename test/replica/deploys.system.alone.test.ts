/** When a store with a replica takes a term in its target, waits for it, loses it, and catches up with it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import kafkajs from 'kafkajs';
import { termKey } from '../../src/backup/target/format.ts';
import { Signal } from '../../src/base/signal.ts';
import { attachProducer, backups, MillraceError, type OpenOptions, type Store, type Stream } from '../../src/index.ts';
import { serveKafka } from '../../src/products/kafka/index.ts';
import { leaveWaiting, ownStreams, start } from '../consume/running.ts';
import { filesBelow } from '../golden/fixtures.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { useThreads } from '../support/single-thread.ts';
import { stateOf } from '../support/state-of.ts';
import { steered } from '../support/steered-object-store.ts';
import { coded, listing, texts } from '../support/test-store.ts';
import { append, fenced, HOUR, outage, Scene, ticks, valuesOf, write } from './scene.ts';

const DISKLESS = { wal: false as const, diskless: { interval: 1 } };
const REFUSED = coded('ERR_MILLRACE_NOT_OWNER', 'keep ', 'millrace read');

/** A writer whose only record is replicated. */
async function withWriter(t: TestContext, options: OpenOptions = {}): Promise<[Scene, Store]> {
  const scene = new Scene(t);
  const old = await scene.open('old', {}, options);
  await append(old, 'a');
  await old.replicated();
  return [scene, old];
}

const EDITS: Record<string, (store: Store, stream: Stream) => Promise<unknown>> = {
  append: (_, stream) => stream.append('x'),
  batch: (store, stream) => store.batch().append(stream, ['x']).commit(),
  offset: (_, stream) => stream.storeOffset('reader', 0, { durable: true }),
  trim: (_, stream) => stream.trim(1),
  settings: (_, stream) => stream.configure({ metadata: { x: 1 } }),
  creation: (store) => store.stream('x'),
  deletion: (store) => store.deleteStream('s'),
  feed: (store) => store.feed('x', { prefix: 's' }),
  compaction: (store) => store.compact(),
};
const WAL_EDITS: typeof EDITS = {
  truncation: (_, stream) => stream.truncate({ after: -1 }),
  producer: async (store) => {
    const producer = await attachProducer(await store.producer());
    await producer.stream('s').finally(() => producer.close());
  },
};

suite('a newcomer', () => {
  for (const options of [{}, DISKLESS]) {
    test(`acknowledges and stores no edit without the term, ${options === DISKLESS ? 'diskless' : 'with a WAL'}`, async (t) => {
      if (options !== DISKLESS) useThreads(t);
      const [scene, old] = await withWriter(t, options);
      for (const [name, edit] of Object.entries({ ...EDITS, ...(options !== DISKLESS && WAL_EDITS) })) {
        // It catches up each time, so the refused edit has left nothing.
        const next = await scene.open('next', {}, options);
        assert.deepEqual(await valuesOf(next), await valuesOf(old));
        await append(old, name);
        await old.replicated();
        await assert.rejects(edit(next, await next.stream('s')), coded('ERR_MILLRACE_WRITE_FAILED', 'catch up'), name);
        await next.close();
      }
    });
  }

  test('takes nothing over by its declarations, its retention or replicated()', async (t) => {
    const [scene, old] = await withWriter(t);
    const settings = { retention: { maxAge: HOUR } };
    await (await old.stream('s')).configure(settings);
    await (await old.stream('s')).storeOffset('reader', 0);
    await old.replicated();
    const before = filesBelow(scene.target);
    scene.skew += 2 * HOUR;
    for (const expected of [['a'], []]) {
      const next = await scene.open('next', { interval: 5 }, { compaction: {} });
      assert.deepEqual(await texts((await next.stream('s', { ifNew: settings })).read()), expected);
      await Promise.all([next.replicated(), ticks(scene, next)]);
      await next.close();
    }
    assert.deepEqual(filesBelow(scene.target), before);
    await append(old, 'b');
    await old.replicated();
  });

  test('repairs the streams of consumers only once it has the term', async (t) => {
    const [scene, old] = await withWriter(t);
    const gone = await old.stream('gone');
    await gone.append('x');
    await leaveWaiting(t, gone, 1);
    // As a crash leaves it.
    await gone.readParts().context.coordinator.deleteStream(gone.streamId);
    await old.replicated();
    await (await scene.open('failed', {}, { compaction: {} })).close();
    await append(old, 'b');
    await old.replicated();
    const next = await scene.open('next');
    assert.equal((await ownStreams(next)).length, 2);
    await append(next, 'c');
    await until('the repair', async () => (await ownStreams(next)).length === 0);
  });

  test('leaves shared objects to their owner until its first edit, and replaces what that has deleted', async (t) => {
    const scene = new Scene(t);
    const options = { objects: scene.path('objects'), requireOwner: true, compaction: { deleteGrace: 0 } };
    const old = await scene.open('old', {}, options);
    for (const value of ['a', 'b']) await append(old, value).then(() => old.flush());
    await old.replicated();
    const owners = listing(scene.path('objects/owners'));
    await (await scene.open('failed', {}, options)).close();
    const next = await scene.open('next', {}, options);
    assert.deepEqual(listing(scene.path('objects/owners')), owners);
    await old.compact({ force: true });
    await old.close();
    assert.equal(filesBelow(scene.path('objects/segments')).length, 1);
    await append(next, 'c');
    assert.deepEqual(await valuesOf(next), ['a', 'b', 'c']);
    await next.close();
    assert.deepEqual(await valuesOf(await scene.open('next', {}, options)), ['a', 'b', 'c']);
  });

  test('waits two intervals of a silent writer, less than 30 s, and not at all after a close', async (t) => {
    const scene = new Scene(t);
    const warnings = t.mock.method(process, 'emitWarning', () => undefined);
    const begun = Date.now();
    const pausesOf = async (name: string, interval: number): Promise<[number, Store]> => {
      const { skew } = scene;
      const store = await scene.open(name, { interval });
      await append(store, name);
      await store.replicated();
      return [scene.skew - skew, store];
    };
    await pausesOf('first', 9_000);
    const [[short], [long, third]] = [await pausesOf('second', HOUR), await pausesOf('third', 5_000)];
    // Real time counts too.
    const real = Date.now() - begun;
    assert.ok(
      short + real >= 18_000 && short <= 18_000 && long + real >= 25_000 && long < 30_000,
      `${short} and ${long} ms`,
    );
    assert.deepEqual(JSON.stringify(warnings.mock.calls.map((call) => call.arguments)).match(/no point for \d+/g), [
      'no point for 18',
      'no point for 25',
    ]);
    await third.close();
    assert.equal((await pausesOf('fourth', HOUR))[0], 0);
    scene.skew += 30_000;
    assert.equal((await pausesOf('fifth', HOUR))[0], 0);
  });

  test('gives up or is aborted without a trace', async (t) => {
    const [scene] = await withWriter(t);
    const before = filesBelow(scene.target);
    await assert.rejects(scene.open('next', { wait: 1_000 }), coded('ERR_MILLRACE_LOCKED', 'wait of 1 s'));
    await assert.rejects(scene.open('next', { signal: AbortSignal.abort() }), coded('ERR_MILLRACE_ABORTED'));
    assert.deepEqual([filesBelow(scene.target), existsSync(scene.path('next'))], [before, false]);
  });

  for (const down of ['target', 'objects']) {
    test(`holds its first edit, but neither upkeep nor the writer, while it cannot reach the ${down}`, async (t) => {
      const scene = new Scene(t);
      let isDown = false;
      const old = await scene.open('old', {}, { objects: steered(scene.path('objects')) });
      await (await old.stream('s', { ifNew: { retention: { maxAge: HOUR } } })).append('a');
      await old.replicated();
      const [target, objects] = ['target', 'objects'].map((name) =>
        steered(scene.path(name), () => (isDown && name === down ? outage() : undefined)),
      );
      const options = down === 'objects' ? { objects: objects! } : {};
      await (await scene.open('next', { target: target! }, options)).close();
      const next = await scene.open('next', { target: target! }, options);
      isDown = true;
      const created = next.stream('new');
      await until('two attempts', async () => scene.failures.length > 1);
      await until('one term', async () => filesBelow(scene.target).filter((key) => key.endsWith('.term')).length === 1);
      scene.skew += 2 * HOUR;
      scene.fire(10_000);
      await until('retention', async () => (await next.objects()).length === 0);
      assert.equal(await stateOf(created), 'pending');
      isDown = false;
      await created;
    });
  }

  test('stops if the target refuses its term, or is down at close', async (t) => {
    const [scene] = await withWriter(t);
    for (const code of ['ERR_MILLRACE_REFUSED', 'ERR_MILLRACE_UNAVAILABLE'] as const) {
      scene.steer = undefined;
      const next = await scene.open(code);
      const stream = await next.stream('s');
      scene.steer = () => Promise.reject(new MillraceError(code, 'no'));
      const refused = assert.rejects(stream.append('x'), fenced('unclaimed'));
      await until('the attempt', async () => scene.failures.splice(0).length > 0);
      const closed = Promise.allSettled([next.close()]);
      scene.fire(10_000);
      await Promise.all([refused, closed]);
    }
  });

  test('takes nothing over by starting a Kafka listener beside an occupied group', async (t) => {
    const [scene, old] = await withWriter(t);
    const broker = await serveKafka(old, { host: '127.0.0.1', port: 0 });
    atEnd(t, () => broker.close());
    const consumer = new kafkajs.Kafka({ brokers: [broker.address], logLevel: kafkajs.logLevel.NOTHING }).consumer({
      groupId: 'g',
      maxWaitTimeInMs: 50,
    });
    atEnd(t, () => consumer.disconnect());
    await consumer.subscribe({ topic: 's', fromBeginning: true });
    await consumer.run({ autoCommit: false, eachMessage: () => Promise.resolve() });
    await consumer.commitOffsets([{ topic: 's', partition: 0, offset: '1' }]);
    await old.replicated();
    const next = await scene.open('next');
    await (await serveKafka(next, { host: '127.0.0.1', port: 0 })).close();
    await next.close();
    await append(old, 'b');
    await old.replicated();
    assert.deepEqual(await valuesOf(await scene.restored()), ['a', 'b']);
  });

  test('yields to another whose first point is still on its way', async (t) => {
    const [scene, old] = await withWriter(t);
    await old.close();
    const [left, right] = [await scene.open('left'), await scene.open('right')];
    let refused: Promise<void> | undefined;
    scene.steer = (call, key) => {
      if (call !== 'create' || !key.endsWith('.piece') || refused !== undefined) return undefined;
      return (refused = assert.rejects(append(right, 'x'), fenced('outdated')));
    };
    await append(left, 'b');
    await left.replicated();
    await refused;
    assert.deepEqual(await valuesOf(await scene.restored()), ['a', 'b']);
  });

  test('goes on if a rival takes a term just after it', async (t) => {
    const [scene, old] = await withWriter(t);
    await old.close();
    const [left, right] = [await scene.open('left'), await scene.open('right')];
    const [surveyed, opened, termTaken, noticed] = [new Signal(), new Signal(), new Signal(), new Signal()];
    // Each request tells the other store to go on, and waits for it. The rival's term is the later one.
    const script: [RegExp, Signal, Signal][] = [
      [/^create .*term$/, surveyed, opened],
      [/^list pieces/, opened, termTaken],
      [/^committed .*term$/, termTaken, noticed],
    ];
    scene.steer = async (call, key) => {
      if (script[0]?.[0].test(`${call} ${key}`) !== true) return;
      const [, told, awaited] = script.shift()!;
      told.notify();
      await awaited.wait();
    };
    const [first = '', second = ''] = scene.requests.filter((request) => /^create .*standby$/.test(request));
    const [winner, rival] = first < second ? [left, right] : [right, left];
    const refused = assert.rejects(append(rival, 'x'), fenced('outdated'));
    await surveyed.wait();
    scene.onPause = () => {
      noticed.notify();
      return refused;
    };
    await append(winner, 'b');
    await winner.replicated().finally(() => noticed.notify());
    assert.equal(await append(winner, 'c'), 2);
  });

  test('yields to another new store that has come first, and catches up with it', async (t) => {
    const scene = new Scene(t);
    scene.steer = async (call) => {
      if (call !== 'create') return;
      scene.steer = undefined;
      const first = await scene.open('first');
      await append(first, 'a');
      await first.close();
    };
    const second = await scene.open('second');
    await assert.rejects(append(second, 'x'), fenced('outdated'));
    await second.close();
    assert.deepEqual(await valuesOf(await scene.open('second')), ['a']);
  });

  test('notices without an edit of its own that the writer has gone on', async (t) => {
    const [scene, old] = await withWriter(t);
    const failed = once(await scene.open('next', { interval: 5 }), 'failed');
    await append(old, 'b');
    await old.replicated();
    await until('the failure', async () => scene.failures.length > 0);
    fenced('outdated')((await failed)[0]);
  });
});

suite('a writer', () => {
  test('that was replaced while it was quiet acknowledges nothing more', async (t) => {
    const [scene, old] = await withWriter(t);
    await ticks(scene, old);
    await append(await scene.open('next'), 'b');
    await assert.rejects(append(old, 'x'), fenced('replaced'));
    await old.close();
    assert.equal((await valuesOf(await scene.open('old'))).includes('x'), false);
  });

  test('that was quiet sends its next edit at once, and does not wait for a target that hangs', async (t) => {
    const [scene, old] = await withWriter(t);
    await ticks(scene, old);
    const answers = new Signal();
    scene.steer = () => answers.wait();
    await append(old, 'b');
    scene.steer = undefined;
    answers.notify();
    await until('the point', async () => (await backups(scene.target)).at(-1)?.records === 2);
  });

  test('that was replaced within a long interval stops, and keeps its unsent records', async (t) => {
    const [scene, old] = await withWriter(t);
    await append(old, 'unsent');
    await append(await scene.open('next'), 'b');
    scene.fire(10_000);
    await until('the stop', async () => old.failure !== undefined);
    await assert.rejects(append(old, 'x'), fenced('replaced', `millrace read ${scene.path('old')}`));
    await old.close();
    const reader = await scene.folder.open({ dir: scene.path('old'), readOnly: true, wal: {} });
    assert.deepEqual(await valuesOf(reader), ['a', 'unsent']);
  });

  test('with a producer thread finds out at its next tick that it was replaced', async (t) => {
    useThreads(t);
    const [scene, old] = await withWriter(t);
    const producer = await attachProducer(await old.producer());
    await append(await scene.open('next'), 'b');
    scene.fire(HOUR);
    await until('the stop', async () => old.failure !== undefined);
    await assert.rejects(producer.stream('s'), coded('ERR_MILLRACE_WRITE_FAILED'));
  });

  test('holds its edits while a rival has a term, and goes on if that is withdrawn', async (t) => {
    const [scene, old] = await withWriter(t);
    await ticks(scene, old);
    const term = join(scene.target, termKey(99, 'ab', 'cd', { interval: 1, retain: 1 }));
    writeFileSync(term, '');
    scene.onPause = () => rmSync(term);
    assert.equal(await append(old, 'b'), 1);
    assert.equal(existsSync(term), false);
  });

  test('sends the edits that were under way at close()', async (t) => {
    for (const name of ['offset', 'trim']) {
      const [scene, old] = await withWriter(t, DISKLESS);
      await ticks(scene, old);
      await Promise.all([EDITS[name]!(old, await old.stream('s')), old.close()]);
      const stream = await (await scene.open('next', { wait: 0 }, DISKLESS)).stream('s');
      const found = [await stream.queryOffset('reader'), (await stream.info()).firstOffset];
      assert.deepEqual(found, name === 'trim' ? [undefined, 1] : [0, 0]);
    }
  });

  test('goes on if its point arrives while it takes a term', async (t) => {
    const [scene, old] = await withWriter(t);
    const next = await scene.open('next');
    const [termTaken, noticed] = [new Signal(), new Signal()];
    let refused: Promise<void> | undefined;
    scene.steer = async (call, key) => {
      if (call === 'create' && key.endsWith('.backup')) {
        refused = assert.rejects(append(next, 'x'), fenced('outdated'));
        await termTaken.wait();
      } else if (call === 'committed' && key.endsWith('.term')) {
        termTaken.notify();
        await noticed.wait();
      }
    };
    scene.onPause = () => {
      scene.steer = undefined;
      noticed.notify();
      return refused;
    };
    await append(old, 'b');
    await old.replicated().finally(() => noticed.notify());
    assert.equal(await append(old, 'c'), 2);
  });
});

suite('an earlier disk', () => {
  async function goOn(scene: Scene, retain = HOUR): Promise<void> {
    const next = await scene.open('next', { retain });
    await append(next, 'b');
    await next.close();
  }

  test('catches up after a kill or a close, also if its point was pruned', async (t) => {
    const [scene, old] = await withWriter(t);
    scene.copy('old', 'killed');
    await old.close();
    await goOn(scene, 0);
    for (const name of ['killed', 'old']) {
      const back = await scene.open(name);
      assert.deepEqual(await valuesOf(back), ['a', 'b']);
      assert.equal(back.stats().replica?.restored, (await backups(scene.target)).at(-1)?.backup);
      assert.equal(filesBelow(scene.path(`${name}/objects`)).length, (await back.objects()).length);
    }
  });

  test('catches up without a marker, as release 0.4.0 has closed it', async (t) => {
    const [scene, old] = await withWriter(t);
    await old.stream('last');
    await old.close();
    rmSync(scene.path('old/SENT'));
    await goOn(scene);
    assert.deepEqual(await valuesOf(await scene.open('old')), ['a', 'b']);
  });

  for (const options of [{}, DISKLESS]) {
    test(`is refused and left as it is with a change of its own, ${options === DISKLESS ? 'diskless' : 'with a WAL'}`, async (t) => {
      const [scene, old] = await withWriter(t, options);
      await old.close();
      await write(scene, 'next', 'b', options);
      for (const [name, edit] of Object.entries(options === DISKLESS ? EDITS : { ...EDITS, ...WAL_EDITS })) {
        // They pass the gate, but change nothing here.
        if (name === 'compaction' || name === 'producer') continue;
        scene.copy('old', name);
        const plain = await scene.folder.open({ dir: scene.path(name), ...options });
        await edit(plain, await plain.stream('s'));
        scene.fire(100);
        scene.copy(name, `${name}-killed`);
        await plain.close();
        const before = listing(scene.folder.parent);
        for (const disk of [name, `${name}-killed`]) await assert.rejects(scene.open(disk, {}, options), REFUSED, disk);
        assert.deepEqual(listing(scene.folder.parent), before);
      }
    });
  }

  test('is refused if its last point came too late to be continued', async (t) => {
    const [scene, old] = await withWriter(t);
    await append(old, 'late');
    scene.steer = async (call, key) => {
      if (call !== 'create' || !key.endsWith('.backup')) return;
      scene.steer = undefined;
      await goOn(scene);
    };
    await old.close();
    await assert.rejects(scene.open('old'), REFUSED);
  });

  test('is refused if an older copy has begun the replica anew', async (t) => {
    const [scene, old] = await withWriter(t);
    scene.copy('old', 'older');
    await append(old, 'only here');
    await old.close();
    rmSync(scene.target, { recursive: true });
    const older = await scene.open('older', { retain: 0 });
    for (let point = 0; point < 6; point += 1) await append(older, 'b').then(() => older.replicated());
    await older.close();
    await assert.rejects(scene.open('old'), REFUSED);
  });

  test('stays whole if the latest point cannot be restored', async (t) => {
    const [scene, old] = await withWriter(t);
    await old.close();
    await goOn(scene);
    renameSync(join(scene.target, 'segments'), scene.path('aside'));
    await assert.rejects(scene.open('old'), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));
    assert.deepEqual(await valuesOf(await scene.folder.open({ dir: scene.path('old') })), ['a']);
  });

  test('opens and takes edits in an outage, and stops when the target is back', async (t) => {
    const [scene, old] = await withWriter(t);
    await old.close();
    await goOn(scene);
    scene.steer = outage;
    const back = await scene.open('old');
    await append(back, 'unsent');
    scene.steer = undefined;
    await assert.rejects(back.replicated(), coded('ERR_MILLRACE_NOT_OWNER'));
    await assert.rejects(append(back, 'x'), fenced('replaced'));
    assert.deepEqual(await valuesOf(await scene.restored()), ['a', 'b']);
  });
});

test('a consumer with nothing to do leaves the target to the running instance, and a standby warns', async (t) => {
  const warnings = warningsOf(t, 'MILLRACE_CONSUMER_STANDBY');
  const [scene, old] = await withWriter(t);
  const stream = await old.stream('s');
  await start(t, stream, String).shows(stream, { lag: 0 });
  await old.replicated();
  const newcomer = await scene.open('new');
  await start(t, await newcomer.stream('s'), String, { standby: true, untilIdle: true }).ended;
  await newcomer.close();
  await append(old, 'b');
  await old.replicated();
  assert.deepEqual([await valuesOf(await scene.restored()), warnings().length], [['a', 'b'], 1]);
});
