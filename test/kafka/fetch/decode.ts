/** Decodes fetched batches with kafkajs, so that the writer is not checked against itself. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import type { Fields } from '../../support/kafka.ts';

const load = createRequire(import.meta.url);
const Decoder = load('kafkajs/src/protocol/decoder.js');
const decodeBatch = load('kafkajs/src/protocol/recordBatch/v0/decoder.js');
const checksum = load('kafkajs/src/protocol/recordBatch/crc32C/index.js');

export async function batchesIn(chunks: readonly Uint8Array[]): Promise<Fields[]> {
  const batches: Fields[] = [];
  for (let rest = Buffer.concat(chunks); rest.length > 0;) {
    const bytes = rest.subarray(0, 12 + rest.readInt32BE(8));
    assert.equal(bytes.readUInt32BE(17), checksum(bytes.subarray(21)));
    batches.push(await decodeBatch(new Decoder(bytes)));
    rest = rest.subarray(bytes.length);
  }
  return batches;
}

export async function recordsIn(chunks: readonly Uint8Array[]): Promise<Fields[]> {
  return (await batchesIn(chunks)).flatMap(({ records }) => records);
}
