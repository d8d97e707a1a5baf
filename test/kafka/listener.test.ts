import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { type KafkaOptions, serveKafka } from '../../src/products/kafka/index.ts';
import { kafkaSettings } from '../../src/products/kafka/options.ts';
import { until } from '../support/child-processes.ts';
import { rawClient, startKafka } from '../support/kafka.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';

suite('serveKafka', () => {
  test('refuses wrong options', async (t) => {
    const store = await openStore(t);
    const wrong: [unknown, string][] = [
      [{ noAuth: 'false' }, 'noAuth'],
      [{ noAuth: true, token: 'x'.repeat(16) }, 'together'],
      [{ extraListeners: { port: 0 } }, 'array'],
      [{ extraListeners: [null] }, 'options object'],
      [{ extraListeners: [{}] }, 'port must be given'],
      [{ extraListeners: [{ port: -1 }] }, 'extraListeners'],
      [{ extraListeners: [{ port: 0, noAuth: true }] }, 'has no option'],
      [{ extraListeners: [{ port: 0, advertisedAddress: '1' }] }, 'extraListeners'],
      [{ token: 'short' }, 'token'],
      [{ port: '9092' }, 'port'],
      [{ prot: 1 }, 'prot'],
      [{ idleTimeout: '30' }, 'write the unit'],
      [{ offsetsRetention: Temporal.Duration.from('P1M') }, 'months'],
      [{ defaultPartitions: 0 }, 'defaultPartitions'],
      [{ autoCreateTopics: 'no' }, 'autoCreateTopics'],
      [{ onError: true }, 'onError'],
      [{ tls: true }, 'tls'],
      [{ tls: { key: 'no', cert: 'no' } }, 'PEM'],
      [{ advertisedAddress: '9092' }, 'advertisedAddress'],
      [{ advertisedAddress: 'PLAINTEXT://localhost:1' }, 'advertisedAddress'],
      [{ advertisedAddress: '0.0.0.0:1' }, 'advertisedAddress'],
      [{ advertisedAddress: 'localhost:65536' }, 'advertisedAddress'],
    ];
    for (const [options, mention] of wrong) {
      const serving = serveKafka(store, { port: 0, ...(options as KafkaOptions) });
      await assert.rejects(serving, coded('ERR_MILLRACE_INVALID_ARGUMENT', mention));
    }
    assert.equal((await startKafka(t, {}, store)).broker.active, true);
  });

  test('takes durations and sizes in their readable forms', () => {
    const options = { offsetsRetention: '2d', idleTimeout: Temporal.Duration.from('PT1M'), maxMessageBytes: '2MiB' };
    const { offsetsRetention, idleTimeout, maxMessageBytes } = kafkaSettings(options);
    assert.deepEqual([offsetsRetention, idleTimeout, maxMessageBytes], [172_800_000, 60_000, 2_097_152]);
  });

  test('refuses a store that is served, read-only or closed, and a port in use', async (t) => {
    const folder = new StoreFolder(t);
    const { store, broker } = await startKafka(t, {}, await folder.open());
    const port = Number(broker.address.split(':')[1]);
    await assert.rejects(serveKafka(await openStore(t), { port }), coded('ERR_MILLRACE_UNAVAILABLE', broker.address));
    await assert.rejects(serveKafka(store, { port: 0 }), coded('ERR_MILLRACE_LOCKED'));
    await assert.rejects(
      serveKafka(await folder.open({ readOnly: true }), { port: 0 }),
      coded('ERR_MILLRACE_READ_ONLY'),
    );
    await broker.close();
    const client = await (await startKafka(t, {}, store)).connect();
    await store.close();
    await client.closed;
    await assert.rejects(serveKafka(store, { port: 0 }), coded('ERR_MILLRACE_CLOSED'));
  });

  test('advertises the address that a client reached, or the one given', async (t) => {
    const store = await openStore(t);
    const cases = [
      [{}, '127.0.0.1'],
      [{ advertisedAddress: 'localhost' }, 'localhost'],
      [{ advertisedAddress: '[::1]:7' }, '::1', 7],
    ] as const;
    for (const [options, host, port] of cases) {
      const { broker, connect } = await startKafka(t, options, store);
      const [told] = (await (await connect()).call('Metadata', 1)).brokers;
      assert.deepEqual([told.host, told.port], [host, port ?? Number(broker.address.split(':')[1])]);
      await broker.close();
    }
  });

  test('turns away connections beyond the limit, until one ends', async (t) => {
    const { broker, errors } = await startKafka(t, { maxConnections: 1 });
    const first = await rawClient(t, broker.address);
    const isServed = () =>
      rawClient(t, broker.address)
        .then((client) => client.call('ApiVersions', 0))
        .then(
          () => true,
          () => false,
        );
    assert.equal(await isServed(), false);
    coded('ERR_MILLRACE_TOO_MANY_REQUESTS', 'maxConnections')(errors[0]);
    first.socket.destroy();
    await until('another is served', isServed);
  });
});
