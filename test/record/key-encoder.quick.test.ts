/** Key fields and publishers' tags, held against plain concatenations of buffers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { copyShort, viewOf } from '../../src/base/bytes.ts';
import { EncodedKey } from '../../src/record/header-format.ts';
import { keyField, releaseKey } from '../../src/record/header-input.ts';
import type { HeaderInput } from '../../src/record/record-input.ts';
import { isSamePublisher, publisherExtensionBytes, writePublisherExtension } from '../../src/record/tracking-format.ts';

function plainField(key: string, headers: readonly HeaderInput[]): Buffer {
  if (headers.length === 0) return Buffer.from(key);
  const prefix = (first: number, second: number) => Buffer.of(first, second & 0xff, second >> 8);
  const parts = headers.flatMap(([name, value]) =>
    value === null
      ? [prefix(0, Buffer.byteLength(name)), Buffer.from(name)]
      : [prefix(Buffer.byteLength(name), Buffer.byteLength(value)), Buffer.from(name), Buffer.from(value)],
  );
  return Buffer.concat([Buffer.from(Uint32Array.of(Buffer.byteLength(key)).buffer), Buffer.from(key), ...parts]);
}

test('key fields have their plain encoding, whichever others are released', async () => {
  const unit = fc.constantFrom('a', '\0', '\x7f', '\x80', '\u0100', '€', '🌾', '\ud83c', '\udf3e');
  const repeated = fc.tuple(unit, fc.constantFrom(40, 41, 127, 128, 255, 256, 600)).map(([one, n]) => one.repeat(n));
  const text = fc.oneof(fc.string(), fc.string({ unit }), repeated);
  const name = fc.constantFrom('a', 'type', 'trace', 'é', '€'.repeat(85), ...[40, 41, 255].map((n) => 'n'.repeat(n)));
  const header = fc.tuple(name, fc.oneof(text, fc.constant(null), fc.uint8Array()));
  const anyKey = text.map((given) => given.toWellFormed());
  const record = fc.tuple(anyKey, fc.array(header, { maxLength: 18, size: 'max' }), fc.nat(3));
  const property = fc.property(fc.array(record), (records) => {
    const kept: [EncodedKey, Buffer][] = [];
    for (const [key, headers, released] of records) {
      const field = keyField(key, headers);
      assert.ok(field instanceof EncodedKey);
      kept.unshift([field, plainField(key, headers)]);
      for (const [{ bytes }, expected] of kept) assert.deepEqual(Buffer.from(bytes), expected);
      for (const [unused] of kept.splice(released, 1)) releaseKey(unused);
    }
  });
  await fc.assert(property, { numRuns: 200 });
});

test('a repeated name may end at any byte around the end of a page', () => {
  for (let length = 16_360; length < 16_390; length += 1) {
    // An error drops the encoder, so that the next field starts a page.
    assert.throws(() => keyField('k', [['', null]]), /non-empty/);
    releaseKey(keyField('k', [['trace', null]]));
    const key = 'k'.repeat(length);
    const { bytes } = keyField(key, [['trace', null]]) as EncodedKey;
    assert.deepEqual(Buffer.from(bytes), plainField(key, [['trace', null]]));
  }
});

test('a tag of any length is padded with zeros, and told from that of another publisher', () => {
  for (let length = 1; length <= 255; length += 1) {
    const bytes = Buffer.alloc(600, 0xff);
    const [view, reference, size] = [viewOf(bytes), Buffer.alloc(length, 'r'), publisherExtensionBytes(length)];
    writePublisherExtension(bytes, view, 4, reference, 7);
    const plain = Buffer.concat([Buffer.of(7, 0, 0, 0, 0, 0, 0, 0, length), reference], size);
    assert.deepEqual(bytes.subarray(4, 5 + size), Buffer.concat([plain, Buffer.of(0xff)]));
    writePublisherExtension(bytes, view, 300, reference, 8);
    assert.equal(isSamePublisher(view, 4, size, 300), true);
    writePublisherExtension(bytes, view, 300, reference.fill('s', length - 1), 7);
    assert.equal(isSamePublisher(view, 4, size, 300), false);
  }
});

test('a short copy keeps every bit, also of bytes that read as NaN', async () => {
  const content = fc.array(fc.constantFrom(0, 1, 0x7f, 0xf0, 0xff), { maxLength: 80, size: 'max' });
  const property = fc.property(content, (bytes) => {
    const target = Buffer.alloc(bytes.length + 3, 9);
    copyShort(viewOf(Buffer.of(8, ...bytes, 8)), 1, bytes.length, viewOf(target), 2);
    assert.deepEqual([...target], [9, 9, ...bytes, 9]);
  });
  await fc.assert(property);
});
