/** The kernel is a second path from records to lines and columns, and must not give a second answer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { textMemory } from '../../src/codec/text-memory.ts';
import { linesOf } from '../../src/text/kernel-writer.ts';
import { assertSameTexts } from '../support/both-paths.ts';
import { stagedOf } from '../support/staged-records.ts';
import { shortOrLong } from '../support/length.ts';

const TEXT_INPUT_BYTES = textMemory()!.input.length;
const TEXT_ROWS = textMemory()!.offsets.length;
const piece = fc.constantFrom(
  ...Array.from('"\\{}[],:-.e01 \t\r\n\v\0\x7fé\u00a0\u2028\ufeff😀'),
  ...['null', 'true', '\\ud800', '\\uD83D\\uDE00', '\\\\ud800', '"a"', '{"a":1}', '['.repeat(64), ']'.repeat(64)],
);
const pieces = fc.array(piece, { maxLength: 4 }).map((all) => all.join(''));
const content = fc.oneof(
  fc.constant(null),
  pieces,
  pieces.map((text) => `"${text}"`),
  fc.uint8Array({ maxLength: 40 }),
  fc.string({ unit: 'binary', maxLength: 40 }),
  fc
    .tuple(pieces, fc.jsonValue({ stringUnit: 'binary' }), fc.nat(1), fc.constantFrom('', '', '\r', ' '))
    .map(([before, value, indent, after]) => before.slice(0, indent) + JSON.stringify(value, null, indent) + after),
);
const timestamp = fc.oneof(
  fc.maxSafeInteger(),
  fc.date({ min: new Date('0000-06-01'), max: new Date('+010000-06-01'), noInvalidDate: true }).map(Number),
  fc.constantFrom(
    -62_135_596_800_001,
    -62_135_596_800_000,
    253_402_300_799_999,
    253_402_300_800_000,
    1e8,
    951_782_400_000,
  ),
);
const headers = fc.array(fc.tuple(fc.constantFrom('h', '"é\n'), content), { maxLength: 2 });

test('generated records give the same lines and columns', async () => {
  const key = content.map((given) => (typeof given === 'string' ? given.toWellFormed() : given));
  const record = fc.record({ value: content, key, timestamp, headers }, { requiredKeys: ['value'] });
  await fc.assert(fc.property(fc.array(record), assertSameTexts), { numRuns: shortOrLong(300, 20_000) });
});

test("records beyond the kernel's memory give the same lines and columns", async () => {
  const large = [-1, 0, 1].map((more) => '\x01'.repeat(TEXT_INPUT_BYTES + more));
  const many = { value: ' 1', headers: Array(1_024).fill(['\x01', null]) };
  await assertSameTexts(['a', ...large, ...Array<typeof many>(50).fill(many), 'b']);
  const staged = stagedOf(Array(3 * TEXT_ROWS).fill('{"a":1}\r'));
  staged.times = Array(staged.length).fill(5);
  for (const form of ['read', 'request', 'exported'] as const) {
    const lines = linesOf(staged.toBatch(), form, () => assert.fail('the kernel takes these'));
    assert.equal(String(lines).split('\n').length, staged.length + 1);
  }
});
