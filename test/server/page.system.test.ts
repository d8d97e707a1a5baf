/** Where a page of records ends, and what it says of the next. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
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
      [`until=${1e12 + 2}`]: 2,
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

test('an end that is no offset is refused, and so are times in the wrong order', async (t) => {
  const client = await served(t);
  await client.store.stream('orders');
  for (const to of ['', 'last', '-1', '@', '@1000000000000', '@2026-02-01'])
    assert.equal((await client.get(`${PATH}?to=${to}`)).status, 400, to);
  assert.equal((await client.get(`${PATH}?since=1000000000001&until=1000000000000`)).status, 400);
  await expectPage(client, 'since=1000000000000&until=1000000000000', 0, false);
});
