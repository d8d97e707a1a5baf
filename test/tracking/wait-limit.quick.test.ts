/** Duplicates and empty batches ask the coordinator of a shared store, and an outage costs them one wait. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { MillraceError } from '../../src/index.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { WaitLimit } from '../../src/tracking/wait-limit.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { openStore, StoreFolder } from '../support/test-store.ts';

const DOWN = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down');

test('an outage of any length costs one wait, and its end is found in the background', async () => {
  const time = new SimulatedTime();
  const waitLimit = new WaitLimit(time);
  const asked: { resolve: (found: number) => void; reject: (error: Error) => void }[] = [];
  const look = () => new Promise<number>((resolve, reject) => asked.push({ resolve, reject }));
  const pass = async (): Promise<void> => {
    await setImmediate();
    time.advance(60_000);
    await setImmediate();
  };
  const first = waitLimit.ask(look);
  await setImmediate();
  time.advance(2_000);
  assert.equal(await first, undefined);
  for (let attempts = 1; attempts <= 3; attempts += 1) {
    assert.deepEqual([await waitLimit.ask(look), asked.length], [undefined, attempts]);
    asked.at(-1)!.reject(DOWN);
    await pass();
  }
  asked.at(-1)!.resolve(1);
  await pass();
  assert.equal(await waitLimit.ask(() => Promise.resolve(2)), 2);
  const last = waitLimit.ask(look);
  asked.at(-1)!.reject(DOWN);
  await last;
  waitLimit.stop();
  await pass();
  assert.equal(asked.length, 5);
});

test('duplicates and empty batches of all streams wait once for a coordinator that hangs', async (t) => {
  const { options } = await sharedStores();
  let [hanging, asked] = [false, 0];
  const open: NonNullable<typeof options.coordinator>['open'] = async (...args) =>
    new Proxy(await options.coordinator!.open(...args), {
      get: (target, name): unknown => {
        const member = Reflect.get(target, name) as (...values: unknown[]) => unknown;
        if (name !== 'publisherMark' && name !== 'findManyRuns') return member;
        return (...values: unknown[]) => (hanging ? new Promise(() => (asked += 1)) : member(...values));
      },
    });
  const store = await openStore(t, { ...options, coordinator: { open } });
  const streams = [await store.stream('a'), await store.stream('b')];
  for (const stream of streams) await stream.publisher('p').append(0, 'v');
  // The store's timers keep no process alive, and this coordinator has no socket that would.
  const alive = setInterval(() => undefined, 1_000);
  t.after(() => clearInterval(alive));
  hanging = true;
  for (let call = 0; call < 1_000; call += 1) {
    const stream = streams[call % 2]!;
    await assert.rejects(stream.publisher('p').append(0, 'v'), { code: DOWN.code });
    assert.equal(await stream.appendMany([]), 1);
  }
  await store.close();
  assert.equal(asked, 1);
});

test('an empty batch gives the known end while the coordinator fails, and the true one afterwards', async (t) => {
  const { options, service } = await sharedStores();
  const folder = new StoreFolder(t);
  const [ours, theirs] = [
    await (await folder.open(options)).stream('s'),
    await (await folder.open(options)).stream('s'),
  ];
  await ours.append('a');
  await theirs.append('b');
  service.setRates({ unavailable: 1 });
  assert.equal(await ours.appendMany([]), 1);
  service.setRates({});
  let end = 1;
  while (end === 1) end = await ours.appendMany([]);
  assert.equal(end, 2);
});
