/** The record batch of a Produce request, plain and in each compression format. */
import assert from 'node:assert/strict';
import { LoopShare } from '../../src/base/loop-share.ts';
import { KafkaError } from '../../src/products/kafka/errors.ts';
import * as format from '../../src/products/kafka/records/batch-format.ts';
import { readBatch } from '../../src/products/kafka/records/batch-reader.ts';
import { readRecords } from '../../src/products/kafka/records/record-reader.ts';
import { MIB } from '../../src/limits/limits.ts';
import { batchOf, sealed } from '../kafka/records/batches.ts';
import { COMPRESSED_SAMPLES } from '../kafka/records/compressed-samples.ts';
import { fieldsAt } from './edits.ts';
import type { Target } from './target.ts';

const RULES = { maxDecompressedBytes: MIB, maxRecordBytes: MIB, needsKeys: false, now: 0, logAppendTime: false };
const LAYOUT = Object.fromEntries(Object.entries(format).filter(([name]) => name.endsWith('_AT')));
const FIELDS = [
  ...fieldsAt(0, LAYOUT as Record<string, number>, format.BATCH_HEADER_BYTES),
  ...Array.from({ length: 40 }, (_, index) => ({ at: format.BATCH_HEADER_BYTES + index, bytes: 1 })),
];
const PLAIN = [{ key: 'key', headers: [['name', 'value'] as const], timestampDelta: 2 ** 40 }, {}, 'v'.repeat(70)];

export const kafkaBatchTarget: Target = {
  name: 'Kafka record batch',
  samples: [batchOf(PLAIN, { producer: 7 }), ...COMPRESSED_SAMPLES.map(({ batch }) => batch)].map(
    (batch) => new Uint8Array(batch),
  ),
  fieldsOf: () => FIELDS,
  repair: (bytes) => {
    if (bytes.length > format.ATTRIBUTES_AT) bytes.set(sealed(Buffer.from(bytes)));
  },
  run: async (bytes) => {
    try {
      const batch = readBatch(Buffer.from(bytes), 9, MIB);
      const { records } = await readRecords(batch, RULES, new LoopShare());
      assert.equal(records.length, batch.count);
      assert.ok(records.memoryBytes <= MIB);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  },
};
