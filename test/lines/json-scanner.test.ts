/** The scanner and `JSON.parse` agree on what is JSON, and on what it says. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { JSON_DEPTH_MAX, JSON_VALUES_MAX } from '../../src/limits/limits.ts';
import { elementsOf, JsonProblem, scanJson } from '../../src/text/json-scanner.ts';
import { stringBytes } from '../../src/text/json-values.ts';
import { shortOrLong } from '../support/length.ts';

const PIECES = String.raw`{ } [ ] , : " \ "a" "a": \u \u00e4 \ud83d \ude00 \n \/ \x 0 1 9 - + . e E ä /`;
const piece = fc.constantFrom(
  ...PIECES.split(' '),
  'true',
  'false',
  'null',
  'nul',
  ' ',
  '\t',
  '\r',
  '\0',
  '\u000b',
  '\u007f',
  '\u00a0',
);
const valid = fc.tuple(fc.jsonValue(), fc.nat(2)).map(([value, indent]) => JSON.stringify(value, null, indent));
const texts = fc.oneof(
  valid,
  fc.array(piece, { maxLength: 8 }).map((pieces) => pieces.join('')),
  fc.tuple(valid, fc.nat(), fc.nat(2), fc.option(piece)).map(([text, place, removed, added]) => {
    const at = place % (text.length + 1);
    return (text.slice(0, at) + (added ?? '') + text.slice(at + removed)).toWellFormed();
  }),
);

function parsed(text: string): { value: unknown } | undefined {
  try {
    return { value: JSON.parse(text) };
  } catch {
    return undefined;
  }
}

test('takes what JSON.parse takes, and finds the members that it finds', async () => {
  await fc.assert(
    fc.property(texts, (text) => {
      const json = Buffer.from(text);
      const at = (start: number, end: number): unknown => JSON.parse(json.toString('utf8', start, end));
      const members: [unknown, unknown][] = [];
      const scan = (): boolean => scanJson(json, (a, b, c, d) => members.push([at(a, b), at(c, d)]));
      const expected = parsed(text);
      if (expected === undefined) assert.throws(scan, JsonProblem);
      else if (scan()) assert.deepEqual(Object.fromEntries(members), expected.value);
      else assert.deepEqual([members, text.trimStart().startsWith('{')], [[], false]);
    }),
    { numRuns: shortOrLong(8_000, 20_000) },
  );
});

test('finds the elements of an array, or the first of them', async () => {
  await fc.assert(
    fc.property(fc.array(valid), fc.constantFrom(',', ' ,\n '), fc.nat(12), (elements, comma, countMax) => {
      const array = Buffer.from(`[ ${elements.join(comma)}]`);
      assert.deepEqual([...elementsOf(array, countMax)].map(String), elements.slice(0, countMax));
    }),
  );
});

test('a long string is checked at every byte', () => {
  for (const odd of ['"', '\\', '\\"', '\\u00e4', '\0', '\u001f', ' ', 'ä', '¢ܜ']) {
    for (let before = 55; before < 80; before += 1) {
      for (const after of ['', '"', 'x"', 'xxxx"', `${'x'.repeat(70)}"`]) {
        const text = `"${'x'.repeat(before)}${odd}${after}`;
        const scan = (): boolean => scanJson(Buffer.from(text));
        if (parsed(text) === undefined) assert.throws(scan, JsonProblem, text);
        else assert.equal(scan(), false, text);
      }
    }
  }
});

test('strings become the UTF-8 of what they say, unless a surrogate is unpaired', async () => {
  const unit = fc.oneof(fc.nat(0xff), fc.nat(0xffff), fc.integer({ min: 0xd7ff, max: 0xe000 }));
  const escaped = unit.map((code) => `\\u${code.toString(16).padStart(4, '0')}`);
  const plain = fc.constantFrom(
    'a',
    'ä',
    '😀',
    'u',
    '\\uD83D\\uDE00',
    ...'"\\/bfnrt'.split('').map((one) => `\\${one}`),
  );
  await fc.assert(
    fc.property(fc.array(fc.oneof(escaped, plain), { maxLength: 5 }), (parts) => {
      const json = Buffer.from(`"${parts.join('')}"`);
      const text = JSON.parse(json.toString()) as string;
      assert.deepEqual(stringBytes(json, 0, json.length), text.isWellFormed() ? Buffer.from(text) : undefined);
    }),
    { numRuns: 5_000 },
  );
});

test('depth and count are taken up to their limits, and refused beyond', () => {
  const nested = (depth: number): Buffer => Buffer.from('['.repeat(depth) + ']'.repeat(depth));
  const flat = (values: number): Buffer => Buffer.from(`[${'0,'.repeat(values - 2)}0]`);
  assert.equal(scanJson(nested(JSON_DEPTH_MAX)), false);
  assert.throws(() => scanJson(nested(JSON_DEPTH_MAX + 1)), /more than 100000 levels/);
  assert.equal(scanJson(flat(JSON_VALUES_MAX)), false);
  assert.throws(() => scanJson(flat(JSON_VALUES_MAX + 1)), /more than 10000000 values/);
});
