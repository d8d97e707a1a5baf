/** The kernel's terms against `JSON.parse`, and the size and the false positives of filters. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { bloomOf, mayHold, termOfKey, termOfString, termsOf } from '../../src/codec/bloom-filter.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { frame } from '../segment/fixture.ts';
import { SEED } from '../support/seed.ts';

before(loadChecksum);

const PIECES = [
  ...['a', 'id-7', ':', ',', '{', ']', ' ', 'é', '€', '😀', '\ufffd', 'u', 'x'.repeat(20), 'x'.repeat(31)],
  ...['\\"', '\\\\', '\\/', '\\b', '\\f', '\\n', '\\r', '\\t', '\\u0000', '\\u0041', '\\u007f', '\\u0080', '\\u00E9'],
  ...['\\u07ff', '\\u0800', '\\u20aC', '\\uffff', '\\ud83d', '\\ude00', '\\uD83D\\uDE00', '\\udbff\\udfff'],
  '\\u0078'.repeat(32),
].map((piece) => Buffer.from(piece));
const NOT_UTF8 = [Buffer.of(0xff), Buffer.of(0xe2, 0x82), Buffer.of(0xed, 0xb8, 0x80), Buffer.of(0xc0, 0xa2)];

/** Returns JSON with repeated names, every escape, white space, and some bytes that are not UTF-8. */
function jsonOf(random: SeededRandom, depth = 0) {
  const pick = <T>(list: readonly T[]) => list[random.below(list.length)]!;
  const text = (part: string) => Buffer.from(pick(['', '', '', ' ', '\r\n\t']) + part);
  const string = (): Buffer[] => {
    const pieces = Array.from({ length: random.below(5) }, () => pick(random.below(30) === 0 ? NOT_UTF8 : PIECES));
    return [text('"'), ...pieces, Buffer.from('"')];
  };
  const kind = random.below(depth === 0 ? 2 : depth > 3 ? 4 : 6) + (depth > 3 ? 2 : 0);
  if (kind >= 3) return Buffer.concat(string());
  if (kind === 2) return text(pick(['7', '-1.5e3', 'true', 'null']));
  const members: Buffer[] = Array.from({ length: random.below(5) }, (_, index) => {
    const name = kind === 0 ? [...(random.below(2) === 0 ? string() : [text('"id"')]), text(':')] : [];
    return [text(index === 0 ? '' : ','), ...name, jsonOf(random, depth + 1)];
  }).flat();
  return Buffer.concat([text(kind === 0 ? '{' : '['), ...members, text(kind === 0 ? '}' : ']')]);
}

function stringsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(stringsIn) : [];
}

const bodyOf = (values: readonly (string | Buffer)[]) =>
  frame(
    1,
    0,
    values.map((value) => Buffer.from(value)),
  );

test('a filter holds every string that JSON.parse finds, also beside values that are no JSON', () => {
  const random = new SeededRandom(SEED);
  const seen = { held: 0, without: 0 };
  for (let round = 0; round < 1_500; round += 1) {
    const values = [jsonOf(random), jsonOf(random)];
    const cut = jsonOf(random);
    const body = bodyOf([cut.subarray(0, random.below(cut.length)), values[0]!, '{"a\\', values[1]!]);
    const terms = new Set(termsOf(body));
    const bloom = bloomOf(body, { rawBytes: body.length, storedBytes: 1e6 })!;
    for (const string of values.flatMap((value) => stringsIn(JSON.parse(value.toString())))) {
      const term = termOfString(string);
      seen[term === undefined ? 'without' : 'held'] += 1;
      if (term !== undefined) assert.ok(terms.has(term) && mayHold(bloom, term), JSON.stringify(string));
    }
  }
  assert.ok(seen.held > 1_000 && seen.without > 500, JSON.stringify(seen));
});

test('names, numbers, long strings and plain text have no term', () => {
  const longest = 'é'.repeat(32);
  const body = bodyOf([`{"name":7,"a":"${longest}","b":["${longest}x",""]}`, 'say "hello"', '', `{"c":"${longest}"}`]);
  assert.deepEqual([...termsOf(body)], [termOfString(longest), termOfString(''), termOfKey(null)]);
  assert.deepEqual([`${longest}x`, '\ufffd', '\ud83d'].map(termOfString), [undefined, undefined, undefined]);
  assert.equal(new Set([termOfString(''), termOfKey(Buffer.alloc(0)), termOfKey(null)]).size, 3);
});

test('under one in a hundred absent strings passes, and a filter stays within its share', () => {
  const body = bodyOf(Array.from({ length: 500 }, (_, index) => `{"id":"id-${index}"}`));
  const sized = (storedBytes: number, rawBytes = body.length) => bloomOf(body, { rawBytes, storedBytes });
  const bloom = sized(20_000)!;
  const absent = Array.from({ length: 20_000 }, (_, index) => termOfString(`id-${500 + index}`)!);
  assert.ok(absent.filter((term) => mayHold(bloom, term)).length < 200);
  assert.deepEqual([sized(3_000)?.length, sized(100, 65_536)?.length, sized(100)], [201, 257, undefined]);
});

test('more terms than the table holds give no filter, instead of one that lacks some', () => {
  const pairs = Array.from({ length: 8_100 }, (_, at) => `"${String.fromCharCode(160 + (at % 90), 97 + at / 90)}"`);
  const body = frame(1, 0, [Buffer.from(`[${pairs.slice(0, 8_000).join('')}`, 'latin1')]);
  assert.equal(bloomOf(body, { rawBytes: body.length, storedBytes: 1e6 }), undefined);
});
