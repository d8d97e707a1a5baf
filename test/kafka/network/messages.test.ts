import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { inspect } from 'node:util';
import { SeededRandom } from '../../../src/base/random.ts';
import { openBroker } from '../../../src/products/kafka/broker.ts';
import { readRequest, writeResponse } from '../../../src/products/kafka/network/messages.ts';
import { Login } from '../../../src/products/kafka/network/sasl.ts';
import { ELEMENTS_MAX, ProtocolViolation } from '../../../src/products/kafka/wire/reader.ts';
import { array, chunks, int64, since, string, struct } from '../../../src/products/kafka/wire/schema.ts';
import { WireWriter } from '../../../src/products/kafka/wire/writer.ts';
import { atEnd } from '../../support/at-end.ts';
import { brokerContext, requestBytes } from '../../support/kafka.ts';
import { SEED } from '../../support/seed.ts';
import { openStore } from '../../support/test-store.ts';
import { randomRequests } from '../random-requests.ts';

suite('Kafka messages', () => {
  test('have the lengths and tags of their version', () => {
    const type = struct({ names: array(string.orNull), offset: since(1, int64) });
    const encoded = [0, 1].map((version) => {
      const writer = Object.assign(new WireWriter(), { version, flexible: version === 1 });
      type.write(writer, { names: ['é', null], offset: 2 ** 63 });
      return Buffer.concat(writer.frame()).toString('hex');
    });
    assert.deepEqual(encoded, ['0000000a000000020002c3a9ffff', '0000000e0303c3a9007fffffffffffffff00']);
  });

  test('span pages, and carry large fields without a copy', () => {
    const pieces = [300, 4_000, 50_000, 1, 4_000, 4_000, 4_000, 4_000].map((size, index) => Buffer.alloc(size, index));
    const writer = new WireWriter();
    chunks.write(writer, pieces);
    const frame = writer.frame();
    assert.ok(frame.some((chunk) => chunk === pieces[2]));
    assert.deepEqual(Buffer.concat(frame).subarray(8), Buffer.concat(pieces));
  });

  test('are refused when they are cut off anywhere, and not for surplus bytes', () => {
    for (const bytes of randomRequests(new SeededRandom(SEED))) {
      assert.deepEqual(readRequest(Buffer.concat([bytes, Buffer.alloc(3)]), true), readRequest(bytes, true));
      for (let end = 0; end < bytes.length; end += 1) {
        assert.throws(() => readRequest(bytes.subarray(0, end), true), ProtocolViolation);
      }
    }
  });

  test('are refused beyond the limit of elements', () => {
    const read = (length: number) =>
      readRequest(requestBytes('Metadata', 1, { topics: Array(length).fill({ name: '' }) }).subarray(4), true);
    assert.equal(read(ELEMENTS_MAX).api.name, 'Metadata');
    assert.throws(() => read(ELEMENTS_MAX + 1), /more than 250000 elements/);
  });

  test('with arbitrary contents cause no internal error', async (t) => {
    const errors: unknown[] = [];
    const store = await openStore(t);
    const onError = (error: unknown) =>
      /asked for transactions|allows messages of/.test(String(error)) || errors.push(error);
    const broker = await openBroker(brokerContext(store, { minSessionTimeout: 1, onError }));
    atEnd(t, () => broker.close());
    const peer = { host: '127.0.0.1', advertised: { host: '127.0.0.1', port: 1 }, ending: AbortSignal.abort() };
    const random = new SeededRandom(SEED);
    for (let round = 0; round < 20; round += 1) {
      await (await store.stream('a')).append('a record', { key: 'k' });
      for (const bytes of randomRequests(random)) {
        const request = readRequest(bytes, true);
        const sent: (() => void)[] = [];
        const call = {
          ...request,
          peer,
          admitNext: () => undefined,
          releaseRequest: () => undefined,
          whenSent: (action: () => void) => sent.push(action),
        };
        try {
          const response = await request.api.handle(request.body, call, { ...broker, login: new Login(undefined) });
          if (response !== undefined) writeResponse(request, response);
        } catch (error) {
          if (!(error instanceof ProtocolViolation)) errors.push(error);
        }
        for (const action of sent) action();
        if (errors.length > 0)
          assert.fail(inspect([request.api.name, request.version, request.body, errors], { depth: 9 }));
      }
    }
  });
});
