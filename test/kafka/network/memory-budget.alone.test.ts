import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KIB } from '../../../src/limits/limits.ts';
import { requestBytes, startKafka } from '../../support/kafka.ts';
import { batchOf } from '../records/batches.ts';

process.env['MILLRACE_MEMORY'] = '16MiB';

function produce(count: number) {
  return {
    acks: 1,
    topicData: [{ name: 'orders', partitionData: [{ records: batchOf(Array(count).fill('x'.repeat(64 * KIB))) }] }],
  };
}

test('under a budget, a client that stalls in a large request holds up no other', async (t) => {
  const { connect, store } = await startKafka(t);
  const orders = await store.stream('orders');
  const [stalled, other] = [await connect(), await connect()];
  const request = requestBytes('Produce', 7, produce(15), 1);
  stalled.socket.write(request.subarray(0, KIB));
  await other.call('ApiVersions', 0);
  await other.call('Produce', 7, produce(2));
  assert.equal((await orders.info()).nextOffset, 2);
  stalled.socket.write(request.subarray(KIB));
  await stalled.frame();
  assert.equal((await orders.info()).nextOffset, 17);
});
