/** Where a page of records ends, and what it says of the next. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OrderCheck } from '../../src/read/time-order.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { numbered } from '../support/test-store.ts';
import { served, type ServedStore } from './server-fixture.ts';

const PATH = '/v1/streams/orders/records';

async function expectPage(client: ServedStore, query: string, records: number, more: boolean): Promise<void> {
  const { headers } = await client.get(`${PATH}?${query}`);
  const { length } = await client.read(`${PATH}?${query}`);
  assert.deepEqual([length, headers['millrace-more']], [records, String(more)], query);
}

for (const bytes of [1, 50_000]) {
  test(`a page of ${bytes}-byte records says whether more follow`, async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    await expectPage(client, '', 0, false);
    for (let index = 0; index < 50; index += 1) await orders.append('x'.repeat(bytes), { timestamp: 1e12 + index });
    for (const [range, records] of Object.entries({
      'from=0': 50,
      'from=1&to=49': 48,
      'reverse=true': 50,
      'reverse=true&before=49&to=0': 48,
      [`to=@${1e12 + 2}`]: 2,
    })) {
      await expectPage(client, `${range}&limit=${records}`, records, false);
      await expectPage(client, `${range}&limit=${records - 1}`, records - 1, true);
    }
    await expectPage(client, 'limit=0', 0, true);
  });
}

test('a failure behind a full page is left to the next', async (t) => {
  const client = await served(t);
  const orders = await client.store.stream('orders');
  await orders.appendMany(numbered(2));
  await client.store.flush();
  await orders.append('unreadable');
  const decode = RecordBatch.decode.bind(RecordBatch);
  t.mock.method(RecordBatch, 'decode', (...given: Parameters<typeof decode>) => {
    if (given[2] === 2) throw new Error('unreadable');
    return decode(...given);
  });
  await expectPage(client, 'limit=2', 2, true);
  assert.equal((await client.get(`${PATH}?from=2`)).status, 500);
});

test('a wrong end is refused, and a doubtful one is remarked on', async (t) => {
  const client = await served(t);
  await client.store.stream('orders');
  for (const to of ['', 'last', '-1', '@', '@2026-02-30'])
    assert.equal((await client.get(`${PATH}?to=${to}`)).status, 400, to);
  assert.match(
    String((await client.get(`${PATH}?to=@1700000000`)).headers['millrace-warning']),
    /^to looks like seconds/,
  );
});

test('the last page and a follow warn of a late record behind the time in to', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('注文');
  await stream.appendMany([10, 11, 30, 15].map((time) => ({ value: 'x', timestamp: 1e12 + time })));
  await Promise.all([stream.storeOffset('before', 0), stream.storeOffset('behind', 2)]);
  const warning = async (route: string) => {
    const { headers } = await client.get(`/v1/streams/${encodeURIComponent(stream.name)}/${route}&to=@${1e12 + 20}`);
    return headers['millrace-warning'];
  };
  for (const route of ['records?from=1', 'records?consumer=before', 'follow?from=first']) {
    assert.match(String(await warning(route)), /before offset 2,.*at offset 3/, route);
  }
  for (const query of ['limit=1', 'consumer=behind', 'reverse=true', `from=@${1e12 + 16}`]) {
    assert.equal(await warning(`records?${query}`), undefined, query);
  }
});

test('a follow that begins before its check of the order has ended says so', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('orders');
  await stream.appendMany([10, 30, 15].map((time) => ({ value: 'x', timestamp: 1e12 + time })));
  t.mock.method(OrderCheck.prototype, 'ofRange', () => new Promise(() => undefined));
  const { headers } = await client.get(`/v1/streams/orders/follow?from=first&to=@${1e12 + 20}`);
  assert.match(String(headers['millrace-warning']), /not checked for their order.*since and until/);
});

test('a future time in front of the range does not hide a late record behind it', async (t) => {
  const client = await served(t);
  const times = [99, ...Array<number>(2_500).fill(10), 30, 15];
  await (await client.store.stream('orders')).appendMany(times.map((time) => ({ value: 'x', timestamp: 1e12 + time })));
  const { headers } = await client.get(`${PATH}?from=1400&to=@${1e12 + 20}&limit=2000`);
  assert.match(String(headers['millrace-warning']), /before offset 2501,.*at offset 2502/);
});
