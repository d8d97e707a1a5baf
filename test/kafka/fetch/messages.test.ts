import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REQUEST, RESPONSE } from '../../../src/products/kafka/fetch/messages.ts';
import { WireReader } from '../../../src/products/kafka/wire/reader.ts';
import type { Type } from '../../../src/products/kafka/wire/schema.ts';
import { WireWriter } from '../../../src/products/kafka/wire/writer.ts';
import type { Fields } from '../../support/kafka.ts';

const NAME = 'ab'.repeat(16);
/** Enough for several pages of a writer. */
const OFFSETS = Array.from({ length: 100 }, () => [-1, 0, 2 ** 31, 2 ** 32 + 5, Number.MAX_SAFE_INTEGER]).flat();

function overWire(type: Type<unknown>, version: number, value: unknown): Fields {
  const form = { version, flexible: version >= 12 };
  const writer = Object.assign(new WireWriter(), form);
  type.write(writer, value);
  const reader = Object.assign(new WireReader(Buffer.concat(writer.frame()).subarray(4)), form);
  const read = type.read(reader);
  assert.equal(reader.take(0), reader.bytes.length);
  return read;
}

test('the straight code agrees with the descriptions in every version', () => {
  for (let version = 4; version <= 13; version += 1) {
    const currentLeaderEpoch = version >= 9 ? 3 : -1;
    const partitions = OFFSETS.map((fetchOffset, partition) => ({
      partition,
      currentLeaderEpoch,
      fetchOffset,
      partitionMaxBytes: 77,
    }));
    const topic = version < 13 ? { topic: NAME, topicId: '0'.repeat(32) } : { topic: '', topicId: NAME };
    const topics = [{ ...topic, partitions }];
    assert.deepEqual(overWire(REQUEST, version, { topics }).topics, topics);
    const fetched = OFFSETS.map((highWatermark, partitionIndex) => ({
      partitionIndex,
      errorCode: partitionIndex % 3,
      highWatermark,
      lastStableOffset: highWatermark,
      logStartOffset: version >= 5 ? highWatermark - 1 : -1,
      abortedTransactions: partitionIndex % 3 === 0 ? [] : null,
      preferredReadReplica: -1,
      records: [Buffer.alloc(partitionIndex % 7, 1)],
    }));
    const response = { errorCode: 0, sessionId: 9, isReadCommitted: true, topics: new Map([[NAME, fetched]]) };
    assert.deepEqual(overWire(RESPONSE, version, response).responses, [{ ...topic, partitions: fetched }]);
  }
});
