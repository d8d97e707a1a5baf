/** Stores on coordinators that have only the public methods, or not even those. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { missingMethods } from '../../src/coordinator/component.ts';
import type { SharedCoordinator as Coordinator } from '../../src/coordinator/coordinator.ts';
import { timedCoordinator } from '../../src/coordinator/timed-coordinator.ts';
import { open, type Store } from '../../src/index.ts';
import { consume } from '../../src/products/consume/index.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { coded, collect, StoreFolder } from '../support/test-store.ts';
import { openOver } from './fixture.ts';

/** What `open` asks for. */
const METHODS = missingMethods({});

const embedded = () => openOver(new SimulatedDisk({ directories: ['/store'] }), { clock: new ManualClock(Date.now()) });
const call = (inner: Coordinator, name: string, given: unknown[]): unknown =>
  Reflect.apply(Reflect.get(inner, name) as () => unknown, inner, given);

function plainObject(inner: Coordinator): Coordinator {
  const methods = METHODS.map((name) => [name, (...given: unknown[]) => call(inner, name, given)]);
  return { storeId: inner.storeId, ...Object.fromEntries(methods) } as Coordinator;
}

class WithPrivateField {
  readonly #inner: Coordinator;

  constructor(inner: Coordinator) {
    this.#inner = inner;
  }

  get storeId(): Uint8Array {
    return this.#inner.storeId;
  }

  static {
    for (const name of METHODS) {
      Reflect.set(this.prototype, name, function (this: WithPrivateField, ...given: unknown[]) {
        return call(this.#inner, name, given);
      });
    }
  }
}

/** Ways to write a coordinator that has the public methods and no others. */
const SHAPES: Record<string, (inner: Coordinator) => Coordinator> = {
  'a plain object': plainObject,
  'a frozen object': (inner) => Object.freeze(plainObject(inner)),
  'a class with private fields': (inner) => new WithPrivateField(inner) as unknown as Coordinator,
  'a proxy': (inner) => {
    const members = plainObject(inner);
    return new Proxy({} as Coordinator, { get: (_, name): unknown => Reflect.get(members, name) });
  },
};

function storeOn(t: TestContext, coordinator: Coordinator): Promise<Store> {
  const folder = new StoreFolder(t);
  const options = { wal: false, diskless: { interval: 1 }, objects: folder.path('shared') } as const;
  return folder.open({ ...options, coordinator: { open: async () => coordinator } });
}

for (const [shape, shaped] of Object.entries(SHAPES)) {
  test(`a store works on ${shape} with the public methods`, async (t) => {
    const store = await storeOn(t, shaped(await embedded()));
    const feed = await store.feed('all', { prefix: '' });
    const stream = await store.stream('s', { ifNew: { retention: { maxAge: 3_600_000, deleteWhenEmpty: true } } });
    for (const value of ['a', 'b']) await stream.appendMany([value, value]);
    await stream.trim(1);
    assert.equal((await store.compact({ force: true })).recordsDropped, 1);
    const offsets = async (options: object) => (await collect(stream.read(options))).map(({ offset }) => offset);
    assert.deepEqual(await offsets({ from: 'first', follow: true, limit: 3 }), [1, 2, 3]);
    assert.deepEqual(await offsets({ reverse: true }), [3, 2, 1]);
    assert.equal(await stream.append('c', { expectedOffset: 4 }), 4);
    await stream.configure({ metadata: { a: 1 } });
    assert.deepEqual((await stream.info()).metadata, { a: 1 });
    assert.equal((await collect(feed.read())).map(({ value }) => String(value)).join(''), 'abbc');
    const handled: number[] = [];
    await consume(stream, 'worker', ({ offset }) => void handled.push(offset), { untilIdle: true });
    assert.deepEqual(handled, [1, 2, 3, 4]);
    assert.equal((await store.catalogue.top()).largest[0]?.name, 's');
    assert.deepEqual((await store.verify()).problems, []);
  });
}

test('a coordinator that lacks methods is refused by their names, and closed before any other call', async (t) => {
  const folder = new StoreFolder(t);
  const { coordinator, timings } = timedCoordinator(await embedded(), new ManualClock(0));
  const partial = { ...plainObject(coordinator), commitBatches: undefined, cutStamps: true };
  const component = { open: async () => partial as unknown as Coordinator };
  await assert.rejects(open({ dir: folder.path('new'), wal: false, coordinator: component }), {
    code: 'ERR_MILLRACE_UNSUPPORTED',
    message: /lacks commitBatches, cutStamps: it must implement every method .* or wrap a built-in coordinator/,
  });
  assert.deepEqual(Object.keys(timings.snapshot()), ['close']);
  assert.equal(existsSync(folder.path('new')), false);
});

test('the refusal is the same when there is no coordinator, or when it fails to close', async (t) => {
  const objects = new StoreFolder(t).path('shared');
  for (const given of [undefined, null, {}, { close: () => assert.fail() }]) {
    const coordinator = { open: async () => given as unknown as Coordinator };
    await assert.rejects(open({ objects, wal: false, coordinator }), coded('ERR_MILLRACE_UNSUPPORTED', 'createStream'));
  }
});

test('a wrapper that drops the filter of streams is refused, and no stream is mistaken for a hidden one', async (t) => {
  const inner = await embedded();
  const store = await storeOn(t, { ...plainObject(inner), streams: () => inner.streams() });
  await (await store.stream('orders')).append('a');
  await assert.rejects(store.streams({ prefix: 'x' }), coded('ERR_MILLRACE_UNSUPPORTED', 'must apply its filter'));
  await assert.rejects(store.verify(), coded('ERR_MILLRACE_UNSUPPORTED', 'must apply its filter'));
});

test('a store claims its object location only if its coordinator has an identity', async (t) => {
  for (const facts of [undefined, { host: 'a' }]) {
    const folder = new StoreFolder(t);
    const coordinator = { open: async () => ({ ...plainObject(await embedded()), identity: async () => facts }) };
    const store = await folder.open({ wal: false, objects: folder.path('shared'), coordinator });
    await (await store.stream('s')).append('a');
    assert.equal(existsSync(folder.path('shared/owners')), facts !== undefined);
  }
});

test('diskless.inline is refused where the coordinator holds no inline objects', async (t) => {
  const folder = new StoreFolder(t);
  const options = { wal: false, diskless: { inline: true }, objects: folder.path('shared') } as const;
  const opening = folder.open({ ...options, coordinator: { open: embedded } });
  await assert.rejects(opening, coded('ERR_MILLRACE_UNSUPPORTED', 'inline objects'));
});

test('a round of housekeeping lists no garbage', async (t) => {
  const inner = await embedded();
  const store = await storeOn(t, plainObject(inner));
  const stream = await store.stream('s');
  await stream.append('a');
  await stream.trim(1);
  const listings = t.mock.method(inner, 'listObjects').mock;
  await store.compact();
  assert.equal((await inner.stats()).objects.deleting, 1);
  assert.deepEqual(
    new Set(listings.calls.map((call) => call.arguments[0].state ?? 'committed')),
    new Set(['committed']),
  );
});
