import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { configsInForce, settingsOf } from '../../../src/products/kafka/topics/stream-settings.ts';

const bound = fc.constantFrom('-1', '0', '1', '5000', '9223372036854775807');
const time = fc.constantFrom('0', '1', '5000', '9223372036854775807');
const configs = fc.record(
  {
    'cleanup.policy': fc.constantFrom('', 'delete', 'compact', 'delete,compact'),
    'compression.type': fc.constantFrom('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'),
    'min.compaction.lag.ms': time,
    'max.compaction.lag.ms': time,
    'delete.retention.ms': time,
    'retention.ms': bound,
    'retention.bytes': bound,
  },
  { requiredKeys: [] },
);

function inEffect(settings: ReturnType<typeof settingsOf>): ReturnType<typeof settingsOf> {
  return { ...settings, keyCompaction: { tombstoneRetention: 5_000, ...settings.keyCompaction } };
}

test("a declared tombstone retention that is not in the stream's settings holds while it equals the store's", () => {
  const stored = { 'cleanup.policy': 'compact', 'delete.retention.ms': '5000' };
  const config = { ...settingsOf(stored), keyCompaction: {} };
  assert.deepEqual(configsInForce(stored, config, 5_000), stored);
  assert.deepEqual(configsInForce(stored, config, 6_000), { 'cleanup.policy': 'compact' });
});

test('reported configs say what the stream does, and are as the client gave them while that is true', async () => {
  const property = fc.property(configs, configs, (stored, other) => {
    assert.deepEqual(configsInForce(stored, settingsOf(stored), 5_000), { ...stored });
    const settings = settingsOf(other);
    assert.deepEqual(inEffect(settingsOf(configsInForce(stored, settings, 5_000))), inEffect(settings));
  });
  await fc.assert(property, { numRuns: 1_000 });
});
