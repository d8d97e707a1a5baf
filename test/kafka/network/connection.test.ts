import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { LOGIN_TIMEOUT } from '../../../src/products/kafka/network/connection.ts';
import { until } from '../../support/child-processes.ts';
import { storeBehindOutages } from '../../support/full-ring.ts';
import { requestBytes, simulatedKafka, startKafka } from '../../support/kafka.ts';
import { coded, numbered, openStore, texts } from '../../support/test-store.ts';
import { batchOf } from '../records/batches.ts';

function produce(values: string[], acks = 1) {
  return { acks, topicData: [{ name: 'orders', partitionData: [{ records: batchOf(values) }] }] };
}

const LONG_POLL = {
  replicaId: -1,
  maxWaitMs: 3_600_000,
  minBytes: 1,
  maxBytes: 1_000,
  topics: [{ topic: 'orders', partitions: [{ partitionMaxBytes: 1_000 }] }],
};

suite('a Kafka connection', () => {
  test('answers too new an ApiVersions in version 0, however it arrives', async (t) => {
    const client = await (await startKafka(t)).connect();
    for (const byte of requestBytes('ApiVersions', 99, {}, 7)) await setImmediate(client.socket.write(Buffer.of(byte)));
    const frame = await client.frame();
    const { apiKeys } = await client.call('ApiVersions', 3);
    const fields = [frame.readInt32BE(), frame.readInt16BE(4), frame.readInt32BE(6), frame.length];
    assert.deepEqual(fields, [7, 35, apiKeys.length, 10 + 6 * apiKeys.length]);
  });

  test('is closed for what is not served, after the earlier responses', async (t) => {
    const { connect, errors } = await startKafka(t, { maxRequestBytes: 1_024 });
    const cases = [
      [Buffer.from('00000401', 'hex'), 'limit of 1024'],
      [Buffer.from('ffffffff', 'hex'), 'limit of 1024'],
      [Buffer.from('GET / HTTP/1.1\r\n'), 'not a Kafka request'],
      [Buffer.from('16030100', 'hex'), 'TLS'],
      [Buffer.from('00000000', 'hex'), 'ends within'],
      [Buffer.from('0000000a001a000000000000ffff', 'hex'), 'API key 26'],
      [requestBytes('Metadata', 99), 'version of Metadata'],
    ] as const;
    for (const [bytes, reason] of cases) {
      const client = await connect();
      const earlier = client.call('ApiVersions', 0);
      client.socket.write(bytes);
      assert.equal((await earlier).errorCode, 0);
      await client.closed;
      coded('ERR_MILLRACE_BAD_REQUEST', reason)(errors.pop());
    }
  });

  test('stores what a client sent with acks=0 before it left, beyond the depth of the pipeline', async (t) => {
    const { connect, store } = await startKafka(t);
    const orders = await store.stream('orders');
    const client = await connect();
    for (const value of numbered(2_500)) client.send('Produce', 7, produce([value], 0));
    client.socket.end();
    await client.closed;
    assert.deepEqual(await texts(orders.read()), numbered(2_500));
  });

  test('is paused by a full ring while others are served, and goes on in order', async (t) => {
    const { store, fill, recover, queuedBytes } = await storeBehindOutages(t);
    await store.stream('orders');
    const { connect } = await startKafka(t, {}, store);
    const [client, other] = [await connect(), await connect()];
    fill();
    const before = queuedBytes();
    const request = produce(['x']);
    const responses = [client.call('Produce', 7, request)];
    await until('one waits', async () => queuedBytes() > before);
    const each = queuedBytes() - before;
    while (responses.length < 3_000) responses.push(client.call('Produce', 7, request));
    await until('the pipeline is full', async () => queuedBytes() >= before + 1_024 * each);
    for (let round = 0; round < 20; round += 1) await other.call('Metadata', 1);
    assert.equal(queuedBytes(), before + 1_024 * each);
    recover();
    const offsets = (await Promise.all(responses)).map(
      (response) => response.responses[0].partitionResponses[0].baseOffset,
    );
    assert.deepEqual(offsets, [...responses.keys()]);
  });

  test('gets the answer to its long poll when the listener closes', async (t) => {
    const store = await openStore(t);
    await store.stream('orders');
    const { connect, broker, time } = await simulatedKafka(t, store);
    const client = await connect();
    const after = t.mock.method(time, 'after');
    const polling = client.call('Fetch', 4, LONG_POLL);
    await until('it waits', async () => after.mock.calls.some(({ arguments: [delay] }) => delay !== LOGIN_TIMEOUT));
    await broker.close();
    assert.equal((await polling).responses[0].partitions[0].highWatermark, 0);
  });

  test('is cut off when its append outlasts the grace period', async (t) => {
    const { store, fill, queuedBytes } = await storeBehindOutages(t);
    await store.stream('orders');
    const { connect, broker } = await startKafka(t, { shutdownGrace: 0 }, store);
    const client = await connect();
    fill();
    const before = queuedBytes();
    const refused = assert.rejects(client.call('Produce', 7, produce(['x'])), /closed/);
    await until('it waits', async () => queuedBytes() > before);
    await broker.close();
    await refused;
  });

  test('is released when its client has left an append that waits', async (t) => {
    const { store, fill, recover, queuedBytes } = await storeBehindOutages(t);
    await store.stream('orders');
    const { connect, time, broker } = await simulatedKafka(t, store);
    const client = await connect();
    fill();
    const before = queuedBytes();
    client.send('Produce', 7, produce(['x']));
    client.socket.end();
    await until('it waits', async () => queuedBytes() > before);
    await until('it is closed', async () => (time.advance(60_000), client.socket.closed));
    assert.equal(broker.active, true);
    recover();
  });

  test('is closed when it is idle, or leaves a request unfinished', async (t) => {
    await (
      await (await startKafka(t, { idleTimeout: 20 })).connect()
    ).closed;
    const { connect, time, errors } = await simulatedKafka(t, await openStore(t));
    const client = await connect();
    client.socket.write(Buffer.from('0010000000', 'hex'));
    await until('it is closed', async () => (time.advance(60_000), client.socket.closed));
    coded('ERR_MILLRACE_BAD_REQUEST', 'did not arrive')(errors[0]);
  });
});
