import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { it } from 'node:test';
import { gzipSync } from 'node:zlib';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { BatchAppender } from '../../../src/products/kafka/produce/batch-appender.ts';
import { until } from '../../support/child-processes.ts';
import { storeBehindOutages } from '../../support/full-ring.ts';
import { brokerContext, type Fields, startKafka } from '../../support/kafka.ts';
import { numbered, texts } from '../../support/test-store.ts';
import { batchOf } from '../records/batches.ts';
import { produce, produceRequest } from './requests.ts';

it('times out a batch and its retries until the original is durable, and stores it once', async (t) => {
  const { store, fill, recover } = await storeBehindOutages(t);
  const stream = await store.stream('t');
  const { connect } = await startKafka(t, {}, store);
  const [first, second] = [await connect(), await connect()];
  const batch = batchOf(['a', 'b'], { producer: 1 });
  fill();
  for (const client of [first, second]) {
    assert.equal((await produce(client, batch, 9, { timeoutMs: 1 })).errorCode, CODES.REQUEST_TIMED_OUT);
  }
  const retry = produce(second, batch, 9, { timeoutMs: 0 });
  recover();
  assert.equal((await retry).baseOffset, 0);
  assert.deepEqual(await texts(stream.read()), ['a', 'b']);
});

it('decompresses no more than its budget, and drops the waiting batch of a client that has left', async (t) => {
  const { store, fill, recover, queuedBytes } = await storeBehindOutages(t);
  const stream = await store.stream('t');
  const appender = new BatchAppender(brokerContext(store), 100_000);
  const topic = { name: 't', id: '', partitionCount: 1, maxMessageBytes: 1_000, logAppendTime: false };
  const queue = (value: string, signal?: AbortSignal) =>
    appender.queue({
      topic,
      index: 0,
      stream,
      bytes: batchOf([value], { attributes: 1, body: gzipSync }),
      version: 9,
      signal,
    });
  const values = numbered(10, 'v'.repeat(40_000));
  const leaving = new AbortController();
  fill();
  const queued = values.map((value) => queue(value));
  const dropped = queue('dropped', leaving.signal);
  await queued[2];
  await new Promise(setImmediate);
  assert.equal(Math.floor(queuedBytes() / 40_000), 3);
  leaving.abort();
  await assert.rejects(dropped, { code: CODES.NOT_LEADER_OR_FOLLOWER });
  recover();
  for (const each of queued) await (await each).durable;
  assert.deepEqual(await texts(stream.read()), values);
});

for (const diskless of [false, true]) {
  it(`stores the batches of freed requests whole, also after their connection is cut (diskless: ${diskless})`, async (t) => {
    const { store, fill, recover, queuedBytes } = await storeBehindOutages(t, diskless);
    const stream = await store.stream('t');
    const { connect } = await startKafka(t, {}, store);
    const [staying, leaving] = [await connect(), await connect()];
    const values = Array.from({ length: 5 }, () => randomBytes(10_000).toString('hex'));
    const gzip = { attributes: 1, body: gzipSync };
    await produce(staying, batchOf(['first'], { producer: 1 }));
    fill();
    const filled = queuedBytes();
    const batches = [
      batchOf([values[0]!]),
      batchOf([values[1]!], gzip),
      batchOf([values[2]!], { producer: 1, sequence: 1 }),
    ];
    const answer = staying.call('Produce', 9, produceRequest(batches));
    await until('the batches wait for room', async () => queuedBytes() >= filled + 40_000);
    leaving.send('Produce', 9, produceRequest([batchOf([values[3]!]), batchOf([values[4]!], gzip)], { acks: 0 }));
    leaving.socket.end();
    await until('all batches wait for room', async () => queuedBytes() >= filled + 80_000);
    leaving.socket.destroy();
    recover();
    assert.deepEqual(
      (await answer).responses[0].partitionResponses.map(({ errorCode }: Fields) => errorCode),
      [0, 0, 0],
    );
    const stored = await texts(stream.read({ from: 1, follow: true, limit: values.length }));
    assert.deepEqual(stored.toSorted(), values.toSorted());
  });
}
