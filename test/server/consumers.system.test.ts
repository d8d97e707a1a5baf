/** Several changes of consumer offsets in one request. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { start } from '../consume/running.ts';
import { served } from './server-fixture.ts';

const CONSUMERS = '/v1/streams/s/consumers';

test('an overtaken consumer is returned with a flag, and deleting it succeeds once', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  await stream.storeOffset('late', await stream.appendMany(['a', 'b', 'c']));
  const late = { reference: 'late', offset: 0 };
  await stream.trim(1);
  assert.deepEqual((await client.get(`${CONSUMERS}/late`)).json(), late);
  await stream.trim(2);
  assert.deepEqual((await client.get(`${CONSUMERS}/late`)).json(), { ...late, overtaken: true });
  assert.deepEqual((await client.get(CONSUMERS)).json(), { consumers: [{ ...late, lag: 1, overtaken: true }] });
  assert.equal((await client.ask('DELETE', `${CONSUMERS}/late`)).status, 204);
  assert.equal((await client.ask('DELETE', `${CONSUMERS}/late`)).status, 404);
});

test('a step back below the start is refused, but not the progress of a consumer that a trim has overtaken', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  await stream.appendMany(Array<string>(10).fill('a'));
  await Promise.all([stream.storeOffset('done', 9), stream.storeOffset('slow', 1), stream.trim(5)]);
  for (const [method, path, json] of [
    ['PUT', '/done', { offset: 3 }],
    ['PUT', '/done?durable=false', { offset: 0 }],
    ['PATCH', '', { set: { done: 4, slow: 3 } }],
    ['PATCH', '', { set: { first: 1 } }],
  ] as const) {
    const { status, text } = await client.ask(method, CONSUMERS + path, { json });
    assert.deepEqual([status, /set 4 or more.*--delete/.test(text)], [416, true], text);
  }
  assert.deepEqual(await stream.offsets(), [
    { reference: 'done', offset: 9, lag: 0 },
    { reference: 'slow', offset: 1, lag: 5, overtaken: true },
  ]);
  for (const [path, offset] of Object.entries({ '/slow': 2, '/new': 0, '/done': 4 }))
    assert.equal((await client.ask('PUT', CONSUMERS + path, { json: { offset } })).status, 200, path);
});

test('offsets are set and deleted together, and a request with one fault changes none', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  await stream.appendMany(['a', 'b']);
  await stream.storeOffset('old', 0);
  for (const [json, status] of [
    [{ set: { a: 0, b: 2 }, delete: ['old'] }, 416],
    [{ set: { a: 0, b: -1 } }, 416],
    [{ set: { a: 0, b: '1' } }, 400],
    [{ set: { a: 0, '': 1 } }, 400],
    [{ set: { a: 0 }, delete: ['old', 'nobody'] }, 400],
    [{ delete: ['old', 7] }, 400],
    [{ delete: 'old' }, 400],
    [{ set: [0] }, 400],
    [{ set: null }, 400],
    [{ a: 0 }, 400],
  ] as const) {
    assert.equal((await client.ask('PATCH', CONSUMERS, { json })).status, status, JSON.stringify(json));
  }
  assert.deepEqual(await stream.offsets(), [{ reference: 'old', offset: 0, lag: 1 }]);
  const changed = await client.ask('PATCH', CONSUMERS, { json: { set: { a: 1 }, delete: ['old'] } });
  const consumers = [{ reference: 'a', offset: 1, lag: 0 }];
  assert.deepEqual(changed.json(), { consumers });
  assert.deepEqual(await (await (await client.folder.openKilled()).stream('s')).offsets(), consumers);
});

test('the consumers of all streams are listed by lag, up to a limit', async (t) => {
  const client = await served(t);
  for (const [name, records] of Object.entries({ a: 600, b: 601 })) {
    const stream = await client.store.stream(name);
    await stream.appendMany(Array.from({ length: records }, () => ''));
    await Promise.all(Array.from({ length: records }, (_, offset) => stream.storeOffset(`c${offset}`, offset)));
  }
  const response = await fetch(`${client.server.url}/v1/consumers`);
  const { consumers, limit } = (await response.json()) as { consumers: { oldestUnreadAge: number }[]; limit: number };
  const [most, least] = [consumers[0]!.oldestUnreadAge, consumers.at(-1)!.oldestUnreadAge];
  assert.ok(most >= 0 && least >= 0);
  assert.deepEqual([consumers.length, limit], [1_000, 1_000]);
  assert.deepEqual(consumers[0], { stream: 'b', reference: 'c0', offset: 0, lag: 600, oldestUnreadAge: most });
  assert.deepEqual(consumers.at(-1), { stream: 'a', reference: 'c499', offset: 499, lag: 100, oldestUnreadAge: least });
  const all = (await client.get('/v1/consumers?all=true')).json<{ consumers: object[] }>().consumers;
  assert.equal(all.length, 1_201);
  await client.store.close();
  assert.equal((await client.get('/v1/consumers')).status, 503);
});

for (const kind of ['stream', 'feed'] as const) {
  test(`the offset of a ${kind}'s running consumer is refused, with all that comes with it`, async (t) => {
    const client = await served(t);
    const stream = await client.store.stream('s');
    const [source, path] = [
      kind === 'feed' ? await client.store.feed('s', { prefix: 's' }) : stream,
      `/v1/${kind}s/s/consumers`,
    ];
    await stream.appendMany(['a', 'b']);
    const statuses: number[] = [];
    const store = async ({ offset }: { offset: number }) =>
      statuses.push((await client.ask('PUT', `${path}/c`, { json: { offset } })).status);
    const consumer = start(t, source, store);
    await consumer.shows(source, { offset: 1, lag: 0 });
    await store({ offset: 1 });
    assert.deepEqual(statuses, [200, 200, 200]);
    const put = () => client.ask('PUT', `${path}/c`, { json: { offset: 0 } });
    const offsets = ['other', 'c'].map((name) => ({ [kind]: 's', consumer: name, offset: 0 }));
    for (const answer of [
      await put(),
      await client.ask('PATCH', path, { json: { set: { other: 0, c: 0 } } }),
      await client.ask('POST', '/v1/batch', { json: { offsets } }),
    ])
      assert.deepEqual([answer.status, answer.json<{ code: string }>().code], [409, 'ERR_MILLRACE_CONFLICT']);
    assert.deepEqual(
      (await source.offsets()).map(({ offset }) => offset),
      [1],
    );
    await consumer.stop();
    assert.equal((await put()).status, 200);
  });
}
