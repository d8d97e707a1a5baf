/** Followers that come back to a stream which has changed meanwhile. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { xxh64 } from '../../src/codec/checksum.ts';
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
  assert.fail(`no id with evidence in ${text}`);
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

const SEEN = { key: 'k', value: 'f', headers: [['h', '1']] as const, timestamp: 1 };

for (const change of [{ key: 'K' }, { value: 'F' }, { value: null }, { headers: [['h', '2']] as const }]) {
  test(`a rollback is noticed although the timestamp is the same: ${JSON.stringify(change)}`, async (t) => {
    const { client } = await followed(t);
    const rollBack = await snapshot(client);
    await (await client.store.stream('orders')).appendMany([SEEN]);
    const ids = await idsAt(client, 6);
    await (await rollBack()).appendMany([{ ...SEEN, ...change }, 'G']);
    await assertResumed(client, ids, TRUNCATED);
  });
}

/** Of followers that have had no record, the last one, and all of them. */
async function idsAt(client: ServedStore, offset: number): Promise<string[]> {
  const after = async (query: string): Promise<string> => lastIdOf(await client.get(`${FOLLOW}?history=true&${query}`));
  return [
    await startId(client, `from=${offset}`),
    await after(`from=${offset - 1}&limit=1`),
    await after(`from=0&limit=${offset}`),
  ];
}

async function assertResumed(client: ServedStore, ids: string[], expected: unknown[]): Promise<void> {
  for (const id of ids) {
    const { status, code } = await client.get(`${FOLLOW}?limit=0`, { 'last-event-id': id });
    assert.deepEqual([status, code], expected, id);
  }
}

/** Removes the stream's last record, which has the key `k`, by key compaction. */
async function supersede(client: ServedStore): Promise<void> {
  const orders = await client.store.stream('orders');
  await orders.configure({ cleanup: 'compact' });
  await client.store.flush();
  const offset = await orders.append('newer', { key: 'k' });
  await client.store.flush();
  await client.store.compact({ force: true });
  assert.equal(await orders.get(offset - 1), undefined);
}

const FUTURE = 4e12;

for (const [what, earlier, last, replacing] of [
  ['ascend', 2, 3, 4],
  ['descend', 3, -2, FUTURE],
  ['descend from the future', FUTURE, 2, FUTURE + 1],
] as const) {
  test(`a rollback is told from key compaction of the last record, where timestamps ${what}`, async (t) => {
    const { client } = await followed(t);
    const rollBack = await snapshot(client);
    const recordsAt = (timestamp: number) => [
      { value: 'f', timestamp },
      { ...SEEN, timestamp: last },
    ];
    await (await client.store.stream('orders')).appendMany(recordsAt(earlier));
    await client.store.flush();
    const ids = await idsAt(client, 7);
    await supersede(client);
    await client.reopen();
    await assertResumed(client, ids, FINE);
    await (await rollBack()).appendMany(recordsAt(replacing));
    await supersede(client);
    await assertResumed(client, ids, TRUNCATED);
  });
}

test('unflushed records from the future are not taken for a rollback', async (t) => {
  const { client, orders } = await followed(t);
  await orders.appendMany([{ value: 'f', timestamp: FUTURE }, SEEN]);
  const ids = await idsAt(client, 7);
  await supersede(client);
  await assertResumed(client, ids, FINE);
});

test('a follower that began in an emptied stream notices a rollback', async (t) => {
  const { client } = await followed(t);
  const rollBack = await snapshot(client);
  const before = await client.store.stream('orders');
  await append(before, 'f', 'g');
  await before.trim(7);
  const id = await startId(client, 'from=next');
  await client.reopen();
  await assertResumed(client, [id], FINE);
  const orders = await rollBack();
  for (const value of ['F', 'G', 'H']) {
    await append(orders, value);
    await assertResumed(client, [id], TRUNCATED);
  }
});

test('a client can complete a token with a timestamp, or also with the checksum of its last line', async (t) => {
  const { client } = await followed(t);
  const read = (from: number, token: string): Promise<Answer> =>
    client.get(`/v1/streams/orders/records?from=${from}`, { 'millrace-history': token });
  const token = String((await read(0, 'new')).headers['millrace-history']);
  // Tokens outlive an upgrade of the server, so this line must not change.
  const checksum = xxh64(Buffer.from('{"offset":2,"timestamp":1,"key":null,"value":"c"}'))
    .toString(16)
    .padStart(16, '0');
  for (const [suffix, status] of [
    ['', 200],
    ['.1', 200],
    [`.1.${checksum}`, 200],
    ['.2', 409],
    [`.1.${'0'.repeat(16)}`, 409],
    ['.1.x', 400],
  ]) {
    assert.equal((await read(3, `${token}${suffix}`)).status, status, String(suffix));
  }
});

/** Puts a `sameStore` restore of the backup in the place of the store. */
async function restoreOver(client: ServedStore, target: string): Promise<Stream> {
  await client.store.close();
  rmSync(client.folder.dir, { recursive: true });
  await restore(target, { dir: client.folder.dir, sameStore: true });
  await client.reopen();
  return client.store.stream('orders');
}

test('a follower whose last record was trimmed goes on in a restored store, unless that ends before it', async (t) => {
  const { client, orders } = await followed(t);
  const [older, whole] = [join(client.folder.parent, 'older'), join(client.folder.parent, 'whole')];
  await client.store.backup(older);
  await orders.appendMany(['f', 'g']);
  const id = lastIdOf(await client.get(`${FOLLOW}?history=true&from=5&limit=1`));
  await orders.trim(6);
  await client.store.backup(whole);
  await restoreOver(client, whole);
  assert.match((await resume(client, id)).text, /"value":"g"/);
  await restoreOver(client, older);
  await assertResumed(client, [id], TRUNCATED);
});

test('a follower goes on with an id from before an upgrade', async (t) => {
  const { client, id } = await followed(t);
  assert.match((await resume(client, id.replace(/\.0\./, '.0-1a2b3c4d.'))).text, /"value":"d"/);
});

test('a follower goes on in a restored store that has its last record, also after a later trim', async (t) => {
  const { client, id } = await followed(t);
  const target = join(client.folder.parent, 'backup');
  await client.store.backup(target);
  const restored = await restoreOver(client, target);
  const [, renewed = ''] = /^id: (2:.*)$/m.exec((await resume(client, id)).text) ?? [];
  await restored.trim(3);
  assert.match((await resume(client, renewed)).text, /"value":"d"/);
});

test('an EventSource gets the status of a final error, and keeps its id through an outage', async (t) => {
  const { client, orders, id } = await followed(t);
  await orders.truncate({ after: 0 });
  await append(orders, 'B', 'C', 'D');
  const { status, code } = await resume(client, id, { accept: 'text/event-stream' });
  assert.deepEqual([status, code], TRUNCATED);
  await client.store.close();
  const answer = await resume(client, id, { accept: 'text/event-stream' });
  assert.match(answer.text, /event: problem\ndata: .*"ERR_MILLRACE_CLOSED"/);
  assert.equal(lastIdOf(answer), id);
});

test('a token that the server did not send is a 400', async (t) => {
  const { client } = await followed(t);
  assert.equal((await resume(client, '2:nonsense')).status, 400);
});

test('the lookup of the record before the start ends when the follower goes or has its answer', async (t) => {
  const { client, orders, id } = await followed(t);
  let waiting = 0;
  const read = orders.readBatches.bind(orders);
  // As in an outage, a read ends only by its signal.
  t.mock.method(orders, 'readBatches', async function* (options: ReadOptions) {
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
