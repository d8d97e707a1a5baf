/** Followers that come back to a stream which has changed meanwhile. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { restore, type ReadOptions, type Stream } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { FOLLOW } from './follower.ts';
import { type Answer, responseOf, served, type ServedStore } from './server-fixture.ts';

const TRUNCATED = [409, 'ERR_MILLRACE_STREAM_TRUNCATED'];
const REPLACED = [404, 'ERR_MILLRACE_STREAM_NOT_FOUND'];
const FINE = [200, undefined];

/** All with one timestamp, which must not be what tells them apart. */
function append(stream: Stream, ...values: string[]): Promise<number> {
  return stream.appendMany(values.map((value) => ({ value, timestamp: 1 })));
}

function lastIdOf({ text }: Answer): string {
  return [...text.matchAll(/^id: (.*)$/gm)].at(-1)?.[1] ?? '';
}

function resume(client: ServedStore, id: string, headers: object = {}): Promise<Answer> {
  return client.get(`${FOLLOW}?history=true&limit=1`, { 'last-event-id': id, ...headers });
}

/** A follower has read the first three of five records. */
async function followed(t: TestContext): Promise<{ client: ServedStore; orders: Stream; id: string }> {
  const client = await served(t);
  const orders = await client.store.stream('orders');
  await append(orders, 'a', 'b', 'c', 'd', 'e');
  return { client, orders, id: lastIdOf(await client.get(`${FOLLOW}?history=true&from=0&limit=3`)) };
}

for (const [what, after, appended, trim, expected] of [
  ['its last record was replaced', 1, ['C', 'D'], 0, TRUNCATED],
  ['the stream ends before its offset', 0, [], 0, TRUNCATED],
  ['its last record was replaced and trimmed', 1, ['C', 'D'], 3, TRUNCATED],
  ['only records that it had not read were replaced', 2, ['D'], 0, FINE],
  ['its last record was trimmed, and the next one survived a truncation', 3, ['E'], 3, FINE],
] as const) {
  test(`after a restart, a follower gets ${expected[0]} if ${what}`, async (t) => {
    const { client, orders, id } = await followed(t);
    await orders.truncate({ after });
    if (appended.length > 0) await append(orders, ...appended);
    await orders.trim(trim);
    await client.reopen();
    const { status, code } = await resume(client, id);
    assert.deepEqual([status, code], expected);
  });
}

test('a follower that went on past a truncation of unread records can come back', async (t) => {
  const { client, orders } = await followed(t);
  const { body } = await fetch(`${client.server.url}${FOLLOW}?history=true&from=5&limit=1`);
  await orders.truncate({ after: 4 });
  await append(orders, 'f', 'g');
  const [, id = ''] = /^id: (5:.*)$/m.exec(await new Response(body).text()) ?? [];
  assert.match((await resume(client, id)).text, /"value":"g"/);
});

test('a follower is refused by a stream of the same name, in this store or another', async (t) => {
  const { client, id } = await followed(t);
  await client.store.deleteStream('orders');
  await append(await client.store.stream('orders'), 'a', 'b', 'c', 'd');
  for (const site of [client, (await followed(t)).client]) {
    const { status, code } = await resume(site, id);
    assert.deepEqual([status, code], REPLACED);
  }
});

/** Returns a function that takes the store back to now, in the same files, as the rollback of a volume does. */
async function snapshot(client: ServedStore): Promise<() => Promise<Stream>> {
  const { dir } = client.folder;
  await client.store.close();
  cpSync(dir, `${dir}-copy`, { recursive: true });
  await client.reopen();
  return async () => {
    await client.store.close();
    for (const name of readdirSync(dir).filter((name) => name !== 'STORE')) {
      rmSync(join(dir, name), { recursive: true });
      if (existsSync(join(`${dir}-copy`, name)))
        cpSync(join(`${dir}-copy`, name), join(dir, name), { recursive: true });
    }
    await client.reopen();
    return client.store.stream('orders');
  };
}

/** Of a follower that has had no record. */
async function startId(client: ServedStore, query: string): Promise<string> {
  const response = await responseOf(client.start('GET', `${FOLLOW}?history=true&${query}`).end());
  let text = '';
  for await (const piece of response) {
    text += String(piece);
    const id = /^id: (.*:.*\..*\..*)\n/m.exec(text)?.[1];
    if (id !== undefined) return id;
  }
  assert.fail(`no id with a timestamp in ${text}`);
}

test('a follower is refused by an older state of its store that has grown again', async (t) => {
  const { client } = await followed(t);
  const rollBack = await snapshot(client);
  await (await client.store.stream('orders')).append('f', { timestamp: 2 });
  const id = lastIdOf(await client.get(`${FOLLOW}?history=true&from=5&limit=1`));
  await append(await rollBack(), 'F', 'G');
  const { status, code } = await resume(client, id);
  assert.deepEqual([status, code], TRUNCATED);
});

for (const query of ['from=next', 'from=7', 'consumer=c']) {
  test(`a follower without a record is refused after a rollback, and not after a trim: ${query}`, async (t) => {
    const { client } = await followed(t);
    const rollBack = await snapshot(client);
    const before = await client.store.stream('orders');
    await before.appendMany(['f', 'g']);
    await before.storeOffset('c', 6, { durable: true });
    const id = await startId(client, query);
    await before.append('h');
    await before.trim(7);
    assert.match((await resume(client, id)).text, /"value":"h"/);
    const orders = await rollBack();
    // The stream ends before the follower's offset, at it, and behind it.
    for (const value of ['F', 'G', 'H']) {
      await append(orders, value);
      const { status, code } = await resume(client, id);
      assert.deepEqual([status, code], TRUNCATED, value);
    }
  });
}

/** Puts a `sameStore` restore of the backup in the place of the store. */
async function restoreOver(client: ServedStore, target: string): Promise<Stream> {
  await client.store.close();
  rmSync(client.folder.dir, { recursive: true });
  await restore(target, { dir: client.folder.dir, sameStore: true });
  await client.reopen();
  return client.store.stream('orders');
}

for (const appended of [['F'], ['F', 'G']]) {
  test(`a follower whose last record was trimmed is refused by a restored store with ${appended.join()}`, async (t) => {
    const { client, orders } = await followed(t);
    const target = join(client.folder.parent, 'backup');
    await client.store.backup(target);
    await orders.appendMany(['f', 'g']);
    const id = lastIdOf(await client.get(`${FOLLOW}?history=true&from=5&limit=1`));
    await orders.trim(6);
    await client.reopen();
    assert.match((await resume(client, id)).text, /"value":"g"/);
    const restored = await restoreOver(client, target);
    await append(restored, ...appended);
    await restored.trim(6);
    const { status, code } = await resume(client, id);
    assert.deepEqual([status, code], TRUNCATED);
  });
}

test('a follower goes on in a restored store that has its last record, also after a later trim', async (t) => {
  const { client, id } = await followed(t);
  const target = join(client.folder.parent, 'backup');
  await client.store.backup(target);
  const restored = await restoreOver(client, target);
  const [, renewed = ''] = /^id: (2:.*)$/m.exec((await resume(client, id)).text) ?? [];
  await restored.trim(3);
  assert.match((await resume(client, renewed)).text, /"value":"d"/);
});

test('an EventSource is told by an event, and keeps its id, also through an outage', async (t) => {
  const { client, orders, id } = await followed(t);
  await orders.truncate({ after: 0 });
  await append(orders, 'B', 'C', 'D');
  for (const code of ['STREAM_TRUNCATED', 'CLOSED']) {
    const answer = await resume(client, id, { accept: 'text/event-stream' });
    assert.match(answer.text, new RegExp(`event: problem\ndata: .*"ERR_MILLRACE_${code}"`));
    assert.equal(lastIdOf(answer), id);
    await client.store.close();
  }
});

test('a token that the server did not send is a 400', async (t) => {
  const { client } = await followed(t);
  assert.equal((await resume(client, '2:nonsense')).status, 400);
});

test('the lookup of the record before the start ends when the follower goes or has its answer', async (t) => {
  const { client, orders, id } = await followed(t);
  let waiting = 0;
  const read = orders.read.bind(orders);
  // As in an outage, a read ends only by its signal.
  t.mock.method(orders, 'read', async function* (options: ReadOptions) {
    waiting += 1;
    await once(options.signal ?? new EventTarget(), 'abort');
    waiting -= 1;
    yield* read(options);
  });
  for (const headers of [{}, { 'last-event-id': id }]) {
    const request = client
      .start('GET', `${FOLLOW}?history=true`, headers)
      .on('error', () => undefined)
      .end();
    await until('the lookup', async () => waiting === 1);
    request.destroy();
    await until('the end of the lookup', async () => waiting === 0);
  }
  const kept = await client.get(`${FOLLOW}?history=true&from=1&limit=1`, { connection: 'keep-alive' });
  assert.match(kept.text, /^id: 0:[^.]+\.[^.]+$/m);
  await until('the end of the lookup', async () => waiting === 0);
});
