import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { LOGIN_TIMEOUT } from '../../../src/products/kafka/network/connection.ts';
import { atEnd } from '../../support/at-end.ts';
import { kafkaFor, type RawClient, simulatedKafka } from '../../support/kafka.ts';
import { coded, openStore } from '../../support/test-store.ts';

const token = 'a-token-for-tests';

async function logIn(client: RawClient, credentials: string): Promise<number> {
  await client.call('SaslHandshake', 1, { mechanism: 'PLAIN' });
  return (await client.call('SaslAuthenticate', 2, { authBytes: Buffer.from(credentials) })).errorCode;
}

suite('a Kafka listener with a token', () => {
  test('serves kafkajs with it', async (t) => {
    const store = await openStore(t);
    await store.stream('orders');
    const { broker } = await simulatedKafka(t, store, { token });
    const sasl = { mechanism: 'plain', username: 'anyone', password: token } as const;
    const admin = kafkaFor([broker.address], { sasl }).admin();
    await admin.connect();
    atEnd(t, () => admin.disconnect());
    assert.deepEqual(await admin.listTopics(), ['orders']);
  });

  test('answers wrong credentials or mechanisms, and disconnects', async (t) => {
    const { connect } = await simulatedKafka(t, await openStore(t), { token });
    for (const credentials of ['', token, '\0u\0', '\0u\0wrong', `\0u\0${token}\0`, `other\0u\0${token}`]) {
      const client = await connect();
      assert.equal(await logIn(client, credentials), 58);
      await client.closed;
    }
    const client = await connect();
    const response = await client.call('SaslHandshake', 1, { mechanism: 'SCRAM-SHA-256' });
    assert.deepEqual(response, { errorCode: 33, mechanisms: ['PLAIN'] });
    await client.closed;
  });

  test('takes bare credentials after version 0 of the handshake', async (t) => {
    const { connect } = await simulatedKafka(t, await openStore(t), { token });
    const attempt = async (password: string) => {
      const client = await connect();
      await client.call('SaslHandshake', 0, { mechanism: 'PLAIN' });
      client.socket.write(Buffer.from([0, 0, 0, password.length + 4, ...Buffer.from(`u\0u\0${password}`)]));
      assert.equal((await client.frame()).length, 0);
      return client.call('Metadata', 1);
    };
    assert.equal((await attempt(token)).brokers.length, 1);
    await assert.rejects(attempt('wrong'), /closed/);
  });

  test('gives others no request, little memory and little time', async (t) => {
    const store = await openStore(t);
    const { connect, errors, time } = await simulatedKafka(t, store, { token });
    await assert.rejects((await connect()).call('Metadata', 1, { topics: [{ name: 'new' }] }), /closed/);
    assert.deepEqual(await store.streams(), []);
    const [large, silent, known] = [await connect(), await connect(), await connect()];
    large.socket.write(Buffer.from([0, 1, 0, 1]));
    await large.closed;
    assert.equal(await logIn(known, `\0u\0${token}`), 0);
    time.advance(LOGIN_TIMEOUT);
    await silent.closed;
    assert.equal((await known.call('SaslHandshake', 1, { mechanism: 'PLAIN' })).errorCode, 34);
    const reasons = ['before authentication', 'limit of 65536', 'did not authenticate'];
    for (const [index, reason] of reasons.entries()) coded('ERR_MILLRACE_UNAUTHORIZED', reason)(errors[index]);
  });
});
