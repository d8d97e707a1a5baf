import assert from 'node:assert/strict';
import { test } from 'node:test';
import { kafkaSettings } from '../../src/products/kafka/options.ts';

test('what a callback of serveKafka throws becomes a warning with a code', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  const onActive = (): never => {
    throw new Error('mine');
  };
  kafkaSettings({ onActive }).onActive(true);
  assert.deepEqual(
    mock.calls.map((call) => call.arguments),
    [['option onActive of serveKafka threw Error: mine', { code: 'MILLRACE_CALLBACK_FAILED' }]],
  );
});
