import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { METADATA_BYTES_MAX, METADATA_DEPTH_MAX } from '../../src/limits/limits.ts';
import { metadataText, type StreamMetadata } from '../../src/record/stream-metadata.ts';
import { coded } from '../support/test-store.ts';

function refuses(metadata: unknown, mention: string): void {
  assert.throws(() => metadataText(metadata as StreamMetadata), coded('ERR_MILLRACE_INVALID_ARGUMENT', mention));
}

function nested(depth: number, wrap: (inner: unknown) => StreamMetadata = (a) => ({ a })): StreamMetadata {
  return wrap(depth === 1 ? 0 : nested(depth - 1, wrap));
}

suite('metadata as text', () => {
  test('is what JSON.stringify writes', async () => {
    const objects = fc.dictionary(fc.string({ unit: 'binary' }), fc.jsonValue({ maxDepth: 3 }), { minKeys: 1 });
    await fc.assert(fc.property(objects, (metadata) => assert.equal(metadataText(metadata), JSON.stringify(metadata))));
    assert.equal(metadataText(runInNewContext('({ a: [{}] })') as StreamMetadata), '{"a":[{}]}');
  });

  test('is absent for null and an empty object', () => {
    for (const none of [undefined, null, {}]) assert.equal(metadataText(none), undefined);
  });

  test('must be an object', () => {
    for (const other of ['{}', 1, true, [], new Map(), new Date()]) refuses(other, 'must be a plain object');
  });

  test('refuses what JSON would drop or convert, and says where', () => {
    const values = [
      undefined,
      NaN,
      Infinity,
      1n,
      Symbol('s'),
      () => 1,
      new Date(),
      new Set(),
      Buffer.of(1),
      Object(1) as object,
    ];
    for (const value of values) refuses({ list: [0, { value }] }, 'metadata["list"][1]["value"] must be a JSON value');
    refuses({ holes: new Array(2 ** 32 - 1) }, 'metadata["holes"][0]');
    refuses({ toJSON: () => ({}) }, 'not a function');
  });

  test('is limited in UTF-8 bytes', () => {
    const text = 'é'.repeat((METADATA_BYTES_MAX - '{"a":""}'.length) / 2);
    assert.equal(Buffer.byteLength(metadataText({ a: text })!), METADATA_BYTES_MAX);
    refuses({ a: `${text}x` }, '16384 bytes');
    refuses(
      nested(60, (a) => ({ a, b: a })),
      '16384 bytes',
    );
  });

  test('is limited in depth, which also ends a cycle', () => {
    assert.equal(metadataText(nested(METADATA_DEPTH_MAX)), JSON.stringify(nested(METADATA_DEPTH_MAX)));
    refuses(nested(METADATA_DEPTH_MAX + 1), '64 levels');
    const cycle: Record<string, unknown> = {};
    refuses(Object.assign(cycle, { cycle }), 'must not contain itself');
  });
});
