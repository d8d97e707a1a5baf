/** The coordinator is rolled back under an open store, and gives the id of an open stream to another one. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { PLAIN } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/index.ts';
import { openOver } from '../coordinator/fixture.ts';
import { Machine } from '../deletion/machine.ts';
import { texts } from '../support/test-store.ts';

const GONE = { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' };

async function rolledBack(t: TestContext) {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  let coordinator = await openOver(disk);
  const switching = new Proxy(coordinator, {
    get: (_, name) => {
      const member: unknown = Reflect.get(coordinator, name);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown =>
        Reflect.apply(Reflect.get(coordinator, name) as typeof member, coordinator, args);
    },
  });
  const machine = new Machine(() => Promise.resolve(switching));
  t.after(() => machine.kill());
  const store = await machine.open({ wal: false, diskless: { slots: 2, slotBytes: 64 * 1024 } });
  const earlier = disk.copy();
  const old = await machine.finish(store.stream('old'));
  coordinator = await openOver(earlier);
  return { machine, store, old, coordinator };
}

test('the old handle neither reads nor writes the stream that is opened under its id', async (t) => {
  const { machine, store, old } = await rolledBack(t);
  const fresh = await machine.finish(store.stream('new'));
  await machine.finish(fresh.append('own'));
  await assert.rejects(async () => machine.finish(old.append('stray')), GONE);
  await assert.rejects(async () => machine.finish(texts(old.read())), GONE);
  assert.deepEqual(await machine.finish(texts(fresh.read())), ['own']);
});

test('the refresh of configurations notices that another process has taken the id', async (t) => {
  const { machine, old, coordinator } = await rolledBack(t);
  await coordinator.createStream('new', PLAIN);
  for (let round = 0; round < 100; round += 1) await machine.pass(100);
  await assert.rejects(async () => machine.finish(old.append('stray')), GONE);
});

test('opening the old name at the same time leaves the new stream its one handle', async (t) => {
  const { machine, store, coordinator } = await rolledBack(t);
  const create = coordinator.createStream.bind(coordinator);
  t.mock.method(coordinator, 'createStream', async (name: string) => {
    if (name === 'old') await opening;
    return create(name, PLAIN);
  });
  const opening = store.stream('new');
  const [fresh] = await machine.finish(Promise.all([opening, store.stream('old')]));
  assert.ok((await machine.finish(store.stream('new'))) === fresh);
});
