/** The function of the forwarding recipe sends each record once, through gaps, lost answers and a wiped device. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInThisContext } from 'node:vm';
import type { Store } from '../../src/index.ts';
import { served } from '../server/server-fixture.ts';
import { numbered, openStore, texts } from '../support/test-store.ts';
import { recipeWith } from './snippets.ts';

const forward = runInThisContext(`(${recipeWith('forward')})`) as (
  store: Store,
  name: string,
  url: URL,
) => Promise<void>;

test('records arrive once and whole, from a compacted stream and from a wiped device', async (t) => {
  const hub = await served(t);
  const copy = await hub.store.stream('copy');
  const url = new URL('/v1/streams/copy', hub.server.url);
  const device = await openStore(t);
  const source = await device.stream('s', { cleanup: 'compact' });
  await forward(device, 's', url);
  await source.appendMany(['a', 'b', 'a', 'c', 'c'].map((key, index) => ({ key, value: `${key}${index}` })));
  await device.flush();
  await device.compact({ force: true });
  await forward(device, 's', url);
  await source.configure({ metadata: { serial: 'x' } });
  await forward(device, 's', url);
  assert.deepEqual(await texts(copy.read()), ['b1', 'a2', 'c4']);

  const blank = await openStore(t);
  const wiped = await blank.stream('s');
  const bytes = Buffer.from([0xff, 0]);
  await wiped.append(null, {
    key: bytes,
    timestamp: 1e12,
    headers: [
      ['h', bytes],
      ['n', null],
    ],
  });
  await forward(blank, 's', url);
  const [sent, arrived] = [await wiped.get(0), await copy.get(3)];
  for (const field of ['key', 'value', 'timestamp', 'headers'] as const)
    assert.deepEqual(arrived?.[field], sent?.[field]);

  await source.truncate({ after: 2 });
  await assert.rejects(forward(device, 's', url), /rolled back/);
  await device.deleteStream('s');
  await (await device.stream('s')).append('again');
  await forward(device, 's', url);
  assert.equal(String((await copy.get(4))?.value), 'again');
});

test('a lost answer causes no duplicate', async (t) => {
  const hub = await served(t);
  const copy = await hub.store.stream('copy');
  const url = new URL('/v1/streams/copy', hub.server.url);
  const device = await openStore(t);
  const source = await device.stream('s');
  const values = numbered(200, 'x'.repeat(10_000));
  await source.appendMany(values);
  const { fetch } = globalThis;
  const losing = t.mock.method(globalThis, 'fetch', async (target: string, options: RequestInit) => {
    const response = await fetch(target, options);
    if (options.method !== 'POST') return response;
    await response.text();
    throw new Error('lost');
  });
  await assert.rejects(forward(device, 's', url), /lost/);
  losing.mock.restore();
  await forward(device, 's', url);
  assert.deepEqual(await texts(copy.read()), values);
});
