import assert from 'node:assert/strict';
import { Server } from 'node:net';
import { test } from 'node:test';
import { allowedBindings } from '../../../src/products/kafka/network/acceptor.ts';
import { type KafkaOptions, kafkaSettings } from '../../../src/products/kafka/options.ts';
import { rawClient, startKafka } from '../../support/kafka.ts';
import { coded, openStore } from '../../support/test-store.ts';

const token = 'x'.repeat(16);

test('only a token or noAuth allows an address that other machines reach', async () => {
  // It binds nothing.
  const hostsOf = async (options: KafkaOptions) =>
    (await allowedBindings(kafkaSettings(options))).map(({ host }) => host);
  const refused = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'set a token');
  for (const host of ['0.0.0.0', '::']) {
    await assert.rejects(hostsOf({ host }), refused);
    await assert.rejects(hostsOf({ host, noAuth: false }), refused);
    await assert.rejects(hostsOf({ extraListeners: [{ host, port: 0 }] }), refused);
    assert.deepEqual(await hostsOf({ host, noAuth: true, extraListeners: [{ port: 0 }] }), [host, host]);
    assert.deepEqual(await hostsOf({ token, extraListeners: [{ host, port: 0 }] }), ['127.0.0.1', host]);
  }
  assert.deepEqual(await hostsOf({ noAuth: true }), ['127.0.0.1']);
  assert.throws(() => kafkaSettings({ extraListeners: [{ host: '', port: 0 }] }), /extraListeners\[0\].host/);
});

test('each port advertises its own address, and noAuth warns once', async (t) => {
  const store = await openStore(t);
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  const extraListeners = [{ port: 0, advertisedAddress: 'localhost:2' }, { port: 0 }];
  const { broker } = await startKafka(t, { noAuth: true, advertisedAddress: 'localhost:1', extraListeners }, store);
  assert.deepEqual(
    mock.calls.map((call) => call.arguments[1]),
    [{ code: 'MILLRACE_KAFKA_NO_AUTH' }],
  );
  const expected = ['localhost:1', 'localhost:2', broker.extraAddresses?.[1]];
  const clients = await Promise.all(
    [broker.address, ...broker.extraAddresses!].map((address) => rawClient(t, address)),
  );
  assert.equal(clients.length, 3);
  for (const [index, client] of clients.entries()) {
    const told = [
      (await client.call('Metadata', 1)).brokers[0],
      (await client.call('DescribeCluster', 0)).brokers[0],
      await client.call('FindCoordinator', 0, { key: 'g' }),
    ];
    for (const { host, port } of told) assert.equal(`${host}:${port}`, expected[index]);
  }
  await broker.close();
  await Promise.all(clients.map(({ closed }) => closed));
});

test('an extra port asks for the token too', async (t) => {
  const { broker, errors } = await startKafka(t, { token, extraListeners: [{ port: 0 }] });
  const client = await rawClient(t, String(broker.extraAddresses?.[0]));
  await assert.rejects(client.call('Metadata', 1), /closed/);
  coded('ERR_MILLRACE_UNAUTHORIZED')(errors[0]);
});

test('an extra port that is taken leaves no other bound, and the store free', async (t) => {
  const { address } = (await startKafka(t)).broker;
  const store = await openStore(t);
  const { mock } = t.mock.method(Server.prototype, 'listen');
  const extraListeners = [{ port: 0 }, { port: Number(address.split(':')[1]) }];
  await assert.rejects(startKafka(t, { extraListeners }, store), coded('ERR_MILLRACE_UNAVAILABLE', address));
  assert.deepEqual(
    mock.calls.map((call) => (call.this as Server).listening),
    [false, false, false],
  );
  assert.equal((await startKafka(t, {}, store)).broker.active, true);
});
