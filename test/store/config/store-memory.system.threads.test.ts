/** Stores under a memory budget, and the rings that closed stores leave, with real threads. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { chmodSync, chownSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { Signal } from '../../../src/base/signal.ts';
import { attachProducer, isMillraceError, type OpenOptions, type Producer, type Store } from '../../../src/index.ts';
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { planMemory } from '../../../src/limits/memory-budget.ts';
import { describeDirectory } from '../../../src/object/directory-object-store.ts';
import { SpareRings } from '../../../src/ring/spare-rings.ts';
import { serve } from '../../../src/server.ts';
import { type StoreEnvironment, systemEnvironment } from '../../../src/store/config/environment.ts';
import { behindOutages } from '../../support/outage-object-store.ts';
import { coded, flushesSettled, numbered, StoreFolder, texts } from '../../support/test-store.ts';

/** A process with that budget, and rings of its own. `taken` lists the rings that its stores got. */
function withBudget(budgetBytes: number): StoreEnvironment & { readonly taken: SharedArrayBuffer[] } {
  const spareRings = new SpareRings();
  const taken: SharedArrayBuffer[] = [];
  const allocateRing: StoreEnvironment['allocateRing'] = (...shape) => {
    const ring = spareRings.take(...shape);
    const isZero = (): boolean => Buffer.from(ring).equals(Buffer.alloc(ring.byteLength));
    assert.ok(!taken.includes(ring) || isZero(), 'a ring that is used again holds nothing');
    taken.push(ring);
    return ring;
  };
  return { ...systemEnvironment, memoryPlan: () => planMemory(budgetBytes), spareRings, allocateRing, taken };
}

function openIn(t: TestContext, environment: StoreEnvironment, options: Partial<OpenOptions> = {}): Promise<Store> {
  return new StoreFolder(t, environment).open({ wal: {}, ...options });
}

/** At a pace that the flushes keep up with. Returns the MiB of all rings. */
async function fill(store: Store, bytes: number, to: Store | Producer = store): Promise<number> {
  const stream = await to.stream('bulk');
  for (let count = 0; count < bytes / MIB; count += 1) {
    await stream.appendMany(Array(16).fill(Buffer.alloc(64 * KIB - 256, 'x')));
    await flushesSettled(store);
  }
  await store.flush();
  return store.stats().memory!.ringBytes / MIB;
}

describe('under a memory budget', () => {
  test('a ring stays within a quarter of it, with a WAL or without', async (t) => {
    for (const wal of [{}, false] as const) {
      const store = await openIn(t, withBudget(32 * MIB), { wal });
      assert.ok((await fill(store, 24 * MIB)) < 8.1);
      assert.equal(store.stats().memory?.budgetBytes, 32 * MIB);
      assert.equal((await store.stream('bulk')).inputBytes, wal === false ? Infinity : 2 * MIB);
      assert.match(store.metrics(), /^millrace_memory_budget_bytes 33554432$/m);
      assert.match(store.metrics(), /^millrace_memory_bytes\{use="ring"\} 8\d{6}$/m);
      await store.close();
    }
  });

  test('stores and producers divide that, and a closed store leaves its share', async (t) => {
    const environment = withBudget(64 * MIB);
    const [first, second] = [await openIn(t, environment), await openIn(t, environment)];
    assert.ok((await fill(first, 24 * MIB)) < 8.1);
    await second.close();
    const producer = await attachProducer(await first.producer());
    const reasons = new Set();
    first.on('flush', ({ reason }) => reasons.add(reason));
    assert.equal(Math.round(await fill(first, 24 * MIB, producer)), 16);
    assert.deepEqual([...reasons], ['budget']);
    await producer.close();
  });

  test('a slot size that is given wins', async (t) => {
    const store = await openIn(t, withBudget(16 * MIB), { wal: { slotBytes: 16 * MIB } });
    await fill(store, 12 * MIB);
    assert.equal(store.stats().flush?.segments, 1);
  });

  test('the largest record, a large batch and a WAL that was filled without it all fit', async (t) => {
    const before = new StoreFolder(t, withBudget(Infinity));
    const large = randomBytes(16 * MIB);
    // A file that grows while it is copied is no image of a crash.
    const wal = { slots: 2, preallocate: true, flushInterval: 3_600_000 };
    await (await (await before.open({ wal })).stream('a')).append(large);
    const store = await openIn(t, withBudget(16 * MIB), { dir: before.kill() });
    const stream = await store.stream('a');
    await stream.append(large);
    await store
      .batch()
      .append(stream, [large, large.subarray(MIB)])
      .commit();
    for (const offset of [0, 1, 2]) assert.ok((await stream.get(offset))?.value?.equals(large));
    assert.equal((await stream.info()).nextOffset, 4);
  });

  for (const [kind, value] of [
    ['short texts', 'x'.repeat(200)],
    ['large values', Buffer.alloc(1_300 * KIB)],
  ] as const) {
    test(`a burst of ${kind} gets as far under a budget as without one`, async (t) => {
      const accepted = async (budget: number): Promise<number> => {
        // The size of a slot is the store's own, and not given to the opening that counts.
        const folder = new StoreFolder(t, withBudget(budget));
        await (await folder.open({ wal: { slots: 2, slotBytes: 4 * MIB } })).close();
        const store = await folder.open({ wal: { maxQueuedBytes: 64 * KIB } });
        const stream = await store.stream('a');
        const count = Math.ceil((22 * MIB) / value.length);
        const outcomes = await Promise.allSettled(Array.from({ length: count }, () => stream.append(value)));
        const first = outcomes.findIndex(({ status }) => status === 'rejected');
        assert.ok(isMillraceError((outcomes[first] as PromiseRejectedResult).reason, 'ERR_MILLRACE_QUEUE_FULL'));
        await store.close();
        return first;
      };
      // The padding of blocks depends on when the WAL worker is idle.
      const ratio = (await accepted(16 * MIB)) / (await accepted(Infinity));
      assert.ok(ratio > 0.95 && ratio < 1.6, String(ratio));
    });
  }

  describe('the WAL takes an outage in whole slots', () => {
    async function inOutage(t: TestContext) {
      const folder = new StoreFolder(t, withBudget(16 * MIB));
      const outage = join(folder.parent, 'outage');
      const objects = behindOutages({ root: join(folder.parent, 'objects'), outage });
      await (await folder.open({ objects, wal: { slots: 4, slotBytes: 4 * MIB } })).close();
      const store = await folder.open({ objects, wal: {} });
      const [stream, producer] = [await store.stream('a'), await attachProducer(await store.producer())];
      const other = await producer.stream('b');
      writeFileSync(outage, '');
      // Four whole slots, as without a budget.
      const burst = (to: Pick<typeof other, 'append'>): Promise<number[]> =>
        Promise.all(Array.from({ length: 64 }, () => to.append(Buffer.alloc(250 * KIB))));
      const reopen = (): Promise<Store> => (rmSync(outage), folder.open({ objects, wal: {} }));
      return { store, stream, other, burst, reopen };
    }

    test('in each lane, and HTTP refuses nothing meanwhile', async (t) => {
      const { store, stream, other, burst } = await inOutage(t);
      const server = await serve(store, { port: 0 });
      const bursts = await Promise.all([burst(stream), burst(other)]);
      const response = await fetch(new URL('/v1/streams/a/records', server.url), { method: 'POST', body: 'x' });
      assert.ok(response.ok, await response.text());
      assert.deepEqual(
        bursts.map((offsets) => offsets.at(-1)),
        [63, 63],
      );
      await server.close();
      await store.close();
    });

    test('also when the store closes', async (t) => {
      const { store, stream, burst, reopen } = await inOutage(t);
      const [offsets] = await Promise.all([burst(stream), store.close()]);
      assert.equal(offsets.at(-1), 63);
      assert.equal((await (await (await reopen()).stream('a')).info()).records, 64);
    });
  });

  test('a store with objects gets no further slot, keeps a fifth that it has, and a given number wins', async (t) => {
    const folder = new StoreFolder(t, withBudget(16 * MIB));
    const objects = join(folder.parent, 'objects');
    for (const [wal, slots, isCut] of [
      [{}, 4, true],
      [{ slots: 5 }, 5, false],
      [{}, 5, true],
    ] as const) {
      const store = await folder.open({ objects, wal });
      assert.deepEqual([store.stats().ring?.slots, (await fill(store, 16 * MIB)) < 6], [slots, isCut]);
      await store.close();
    }
  });

  test('a WAL folder that is a link stays as it is', async (t) => {
    const folder = new StoreFolder(t, withBudget(16 * MIB));
    const elsewhere = join(folder.parent, 'elsewhere');
    await (await folder.open({ wal: {} })).close();
    renameSync(folder.path('wal'), elsewhere);
    symlinkSync(elsewhere, folder.path('wal'), 'junction');
    await assert.rejects(folder.open({ wal: { slots: 3 } }), coded('ERR_MILLRACE_DIRECTORY_UNUSABLE'));
    assert.equal(await (await (await folder.open({ wal: {} })).stream('a')).append('x'), 0);
  });

  test('a WAL that gets other slots keeps its owner and mode', async (t) => {
    const folder = new StoreFolder(t, withBudget(16 * MIB));
    const objects = join(folder.parent, 'objects');
    await (await folder.open({ objects, wal: { slots: 4, slotBytes: 4 * MIB } })).close();
    const slotFiles = () => readdirSync(folder.path('wal')).filter((name) => name.endsWith('.wal'));
    const paths = () => ['', ...slotFiles()].map((name) => folder.path('wal', name));
    const access = () =>
      new Set(
        paths()
          .map((path) => statSync(path))
          .map(({ uid, gid, mode }) => `${uid} ${gid} ${mode}`),
      );
    for (const [index, path] of paths().entries()) {
      chmodSync(path, index === 0 ? 0o750 : 0o640);
      if (process.getuid?.() === 0) chownSync(path, 1001, 2000);
    }
    const before = access();
    for (const wal of [{ slots: 5 }, { slots: 3 }]) {
      await (await folder.open({ objects, wal })).close();
      assert.deepEqual([slotFiles().length, access()], [wal.slots, before]);
    }
  });

  test('caches shrink as more stores open, and grow again', async (t) => {
    const environment = withBudget(32 * MIB);
    const folder = new StoreFolder(t, environment);
    for (const objects of [undefined, join(folder.parent, 'objects')]) {
      const store = await openIn(t, environment, objects === undefined ? {} : { objects });
      const stream = await store.stream('a');
      await stream.appendMany(Array.from({ length: 64 }, () => randomBytes(60 * KIB)));
      await store.flush();
      const cached = async (): Promise<number> => {
        for (let offset = 0; offset < 128; offset += 1) await stream.get(offset >> 1);
        return store.stats().memory!.cacheBytes / MIB;
      };
      const alone = await cached();
      const other = await openIn(t, environment);
      assert.ok(alone > 1 && alone <= 2 && store.stats().memory!.cacheBytes <= MIB && (await cached()) <= 1);
      await other.close();
      assert.ok((await cached()) > 1);
      await store.close();
    }
  });
});

describe('the ring of a closed store', () => {
  const wal = { slots: 2, slotBytes: 4 * MIB, compression: 'always', flushInterval: 3_600_000 } as const;

  async function use(store: Store): Promise<void> {
    await store.feed('all', { prefix: '' });
    const stream = await store.stream('secrets');
    for (let round = 0; round < 6; round += 1) await stream.appendMany(numbered(1_000, 'ä secret '.repeat(100)));
    await stream.append(Buffer.concat([Buffer.alloc(MIB), Buffer.from('secret')]), { key: 'k', headers: [['h', 'v']] });
    await stream.storeOffset('reader', 3, { durable: true });
  }

  test('is emptied for the next, whatever it held', async (t) => {
    const environment = withBudget(Infinity);
    const folder = new StoreFolder(t, environment);
    const first = await folder.open({ wal: { ...wal, preallocate: true } });
    await use(first);
    await flushesSettled(first);
    const killed = folder.kill();
    await first.close();
    for (const options of [{ dir: killed }, {}]) await (await openIn(t, environment, { wal, ...options })).close();
    const last = await openIn(t, environment, { wal });
    await (await last.stream('a')).append('own');
    assert.deepEqual(await texts((await last.stream('a')).read()), ['own']);
    assert.deepEqual([environment.taken.length, new Set(environment.taken).size], [4, 1]);
  });

  test('is used again without a WAL too', async (t) => {
    const environment = withBudget(Infinity);
    for (let count = 0; count < 2; count += 1) {
      const store = await openIn(t, environment, { wal: false, diskless: { slotBytes: 4 * MIB, interval: 1 } });
      await use(store);
      await store.close();
    }
    assert.equal(new Set(environment.taken).size, 1);
  });

  test("is not used again while a producer may still write to it, and a closed producer's is", async (t) => {
    const environment = withBudget(Infinity);
    const store = await openIn(t, environment, { wal });
    const [unattached, producer] = [await store.producer(), await attachProducer(await store.producer())];
    await (await producer.stream('a')).append('secret');
    await producer.close();
    await store.close();
    const [own, held, closed] = environment.taken.splice(0);
    for (let count = 0; count < 3; count += 1) await openIn(t, environment, { wal });
    assert.deepEqual(
      [own, held, closed].map((ring) => environment.taken.includes(ring!)),
      [true, false, true],
    );
    unattached.port.close();
  });

  test('is not written by the publisher of a closed producer', async (t) => {
    const environment = withBudget(Infinity);
    const store = await openIn(t, environment, { wal });
    const producer = await attachProducer(await store.producer());
    const publisher = (await producer.stream('a')).publisher('late');
    await producer.close();
    await store.close();
    await assert.rejects(publisher.append(1, 'secret'), coded('ERR_MILLRACE_CLOSED'));
    const isZero = (ring: SharedArrayBuffer): boolean => Buffer.from(ring).equals(Buffer.alloc(ring.byteLength));
    assert.deepEqual(environment.taken.map(isZero), [true, true]);
  });

  test('is not used again while a backup may look at it', async (t) => {
    const environment = withBudget(Infinity);
    const folder = new StoreFolder(t, environment);
    const store = await folder.open({ wal });
    const target = describeDirectory(join(folder.parent, 'backup'));
    const closed = new Signal();
    const released = closed.wait();
    const backup = store.backup({ descriptor: target.descriptor, open: () => released.then(() => target.open()) });
    await store.close();
    await openIn(t, environment, { wal });
    assert.equal(new Set(environment.taken).size, 2);
    closed.notify();
    await Promise.allSettled([backup]);
  });
});
