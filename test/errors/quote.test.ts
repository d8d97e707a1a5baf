import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { printable, quote } from '../../src/errors/quote.ts';

test('control characters, ANSI sequences, separators and bidi marks are escaped, and other text stays', () => {
  assert.equal(
    printable('\u001b[2J\r\n\u007f\u009b\u2028\u2029\u202e\u2066\u200f\ud800 ä😀"'),
    '\\u001b[2J\\u000d\\u000a\\u007f\\u009b\\u2028\\u2029\\u202e\\u2066\\u200f\\ud800 ä😀"',
  );
});

test('a quotation is a JSON string of the input, and a long one is shortened', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary', maxLength: 40 }), (text) => {
      assert.equal(JSON.parse(quote(text)), text);
      assert.doesNotMatch(quote(text), /\p{Cc}/u);
    }),
  );
  assert.equal(quote('x'.repeat(1_000)), `"${'x'.repeat(80)}"...`);
});
