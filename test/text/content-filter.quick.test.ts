/** The kernel and the scanner must both select what `JSON.parse` would. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { switchTextKernel } from '../../src/codec/text-memory.ts';
import type { FieldValue, Where } from '../../src/index.ts';
import { ReadFilter } from '../../src/read/read-filter.ts';
import { readWhere } from '../../src/text/where-text.ts';
import { stagedOf } from '../support/staged-records.ts';
import { coded } from '../support/test-store.ts';

const NAMES = ['a', 'b', 'a.b', '0', 'é', '', '__proto__'];
const STRINGS = ['LAX', 'LA', '', '7', 'null', 'é😀', 'a"b', 'a\\b', '/\n', '\ud800', '\ufffd', 'long '.repeat(12)];
const NUMBERS = [
  ...[
    '0',
    '-0',
    '0.0',
    '-0.0',
    '7',
    '7.0',
    '-7',
    '70',
    '70.00',
    '0.7e1',
    '7E0',
    '21.5',
    '21.50',
    '0.000001',
    '0.0000001',
  ],
  ...[
    '1e-7',
    '1e21',
    '1000000000000000000000',
    '6.99999999999999999999',
    '9007199254740993',
    '9007199254740992',
    '1e999',
  ],
];
const LITERALS = ['true', 'false', 'null'];
const WANTED = [...STRINGS, ...[...NUMBERS.slice(0, -1), ...LITERALS].map((text) => JSON.parse(text) as FieldValue)];

function samples(random: SeededRandom) {
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const some = <T>(most: number, make: () => T): T[] => Array.from({ length: random.below(most + 1) }, make);
  const space = () => (random.below(8) === 0 ? pick([' ', '\n', '\r\t']) : '');
  const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const string = (text: string) =>
    random.below(6) > 0 ? JSON.stringify(text) : `"${text.split('').map(escape).join('')}"`;
  const object = (depth: number): string =>
    `{${some(6, () => `${space()}${string(pick(NAMES))}${space()}:${space()}${json(depth + 1)}${space()}`).join()}}`;
  const json = (depth: number): string => {
    const kind = random.below(depth > 2 ? 5 : 8);
    if (kind < 5) return kind < 2 ? string(pick(STRINGS)) : pick(kind < 4 ? NUMBERS : LITERALS);
    return kind === 5 ? `[${some(3, () => json(depth + 1)).join()}]` : object(depth);
  };
  const value = (): Buffer | null => {
    const bytes = Buffer.from(space() + (random.below(10) === 0 ? json(0) : object(0)) + space());
    const corruption = random.below(20);
    if (corruption === 0) return random.below(2) === 0 ? null : bytes.subarray(0, random.below(bytes.length));
    if (corruption < 3) bytes[random.below(bytes.length)] = pick([0, 0x22, 0x2c, 0x5c, 0x7d, 0xe9, 0xff]);
    return bytes;
  };
  const path = () => [pick(NAMES), ...some(random.below(3), () => pick(NAMES))].join('.');
  const wanted = () => (random.below(2) === 0 ? pick(WANTED) : some(pick([3, 20]), () => pick(WANTED)));
  const condition = () => [path(), wanted()] as const;
  return {
    value,
    where: (): Where => Object.fromEntries([condition(), ...some(random.below(2), condition)]),
  };
}

/** In each object, the longest name that the path begins with counts. */
function fieldOf(parent: unknown, path: string): unknown {
  if (typeof parent !== 'object' || parent === null) return undefined;
  const names = Object.keys(parent).filter((name) => path === name || path.startsWith(`${name}.`));
  const [name] = names.sort((left, right) => right.length - left.length);
  if (name === undefined) return undefined;
  const value = (parent as Record<string, unknown>)[name];
  return name === path ? value : fieldOf(value, path.slice(name.length + 1));
}

function objectOf(value: Buffer | null): object | undefined {
  try {
    const parsed: unknown = JSON.parse(String(value));
    return typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed) ? parsed : undefined;
  } catch {
    return undefined;
  }
}

/** Returns what checks a `where` on all paths, and counts its matches. */
function checker(values: readonly (Buffer | null)[]): (where: Where) => number {
  const batch = stagedOf(values.map((value) => ({ key: 'k', value }))).toBatch();
  const objects = values.map(objectOf);
  return (where) => {
    const has = (object: object) =>
      Object.entries(where).every(([path, wanted]) => [wanted].flat().some((one) => one === fieldOf(object, path)));
    const expected = objects.flatMap((object, index) => (object !== undefined && has(object) ? [index] : []));
    for (const isOn of [false, true]) {
      switchTextKernel(isOn);
      const filter = ReadFilter.of({ where })!;
      const alone = values.flatMap((value, index) => {
        const view = new DataView(value?.buffer ?? new ArrayBuffer(0), value?.byteOffset);
        const content = { contentAt: 0, keyWord: 0, valueBytes: value?.length ?? -1, timestamp: 0 };
        return filter.admits(view, content) ? [index] : [];
      });
      const together = Array.from(filter.apply(batch), ({ offset }) => offset);
      assert.deepEqual({ alone, together }, { alone: expected, together: expected }, JSON.stringify([where, isOn]));
    }
    return expected.length;
  };
}

for (const seed of [1, 2]) {
  test(`where selects what JSON.parse does, with seed ${seed}`, () => {
    const { value, where } = samples(new SeededRandom(seed));
    const check = checker(Array.from({ length: 400 }, value));
    let matches = 0;
    for (let round = 0; round < 100; round += 1) matches += check(where());
    assert.ok(matches > 300, `${matches} matches`);
  });
}

test('each spelling of a value equals the values that JSON.parse says', () => {
  const texts = [...STRINGS.map((text) => JSON.stringify(text)), ...NUMBERS, ...LITERALS];
  const check = checker(texts.map((text) => Buffer.from(`{"a":${text}}`)));
  for (const a of WANTED) assert.ok(check({ a }) > 0);
  assert.equal(check({ a: [] }), 0);
  assert.equal(check({}), texts.length);
});

test('what is too large, wide or deep for the kernel is judged all the same', () => {
  const members = Array.from({ length: 1_100 }, (_, index) => `"m${index}":${index}`).join();
  const texts = [
    `{"a":"x","pad":"${'p'.repeat(300_000)}"}`,
    `{"a":"x",${members}}`,
    `{"a":"x","in":{${members}}}`,
    `{"deep":${'['.repeat(100)}${']'.repeat(100)},"a":"x"}`,
    `${'{"a":'.repeat(16)}7${'}'.repeat(16)}`,
    '\ufeff{"a":"x"}',
  ];
  const check = checker([...texts.map((text) => Buffer.from(text)), Buffer.from('{"a":"x","b":"é"}', 'latin1')]);
  assert.equal(check({ a: 'x' }), 5);
  assert.equal(check({ 'in.m0': 0 }), 1);
  assert.equal(check({ [Array(16).fill('a').join('.')]: 7 }), 1);
  assert.equal(check({ m1099: Array.from({ length: 2_000 }, (_, index) => index) }), 1);
  assert.equal(check({ pad: 'p'.repeat(300_000) }), 1);
});

test('a filter that could be meant otherwise is refused', () => {
  const many = Object.fromEntries(Array.from({ length: 65 }, (_, index) => [index, 1]));
  const values = [undefined, NaN, 1n, new Date(), /x/, { $gt: 1 }, [[1]], [undefined], Array(1)];
  const wheres = [
    null,
    'a=1',
    [],
    new Map(),
    many,
    { ['a.'.repeat(16)]: 1 },
    { '\ud800': 1 },
    ...values.map((a) => ({ a })),
  ];
  for (const where of wheres)
    assert.throws(() => ReadFilter.of({ where } as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'where'));
  for (const key of [7, ['a'], '\ud800'])
    assert.throws(() => ReadFilter.of({ key } as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'key'));
});

test('a filter tells the key and the strings that a match must have', () => {
  const where = { a: 'x', b: ['y', 'z'], c: ['7', 7], d: null, e: '\ufffd', f: '\ud800', g: [] };
  const { key, requiredStrings } = ReadFilter.of({ key: 'k', where })!;
  assert.deepEqual({ key, requiredStrings }, { key: Buffer.from('k'), requiredStrings: [['x'], ['y', 'z'], []] });
  assert.deepEqual(ReadFilter.of({ key: null })!.requiredStrings, []);
});

test('where as text', () => {
  const read = (...texts: string[]) => texts.reduce<Where>((before, text) => readWhere(text, before), {});
  assert.deepEqual(read('a=7', 'b=007', 'c=x=y', 'd=', 'a=null'), {
    a: ['7', 7, 'null', null],
    b: ['007'],
    c: ['x=y'],
    d: [''],
  });
  assert.deepEqual(read(' {"a":7,"b":["9007199254740993"]}', 'a=x'), { a: [7, 'x'], b: ['9007199254740993'] });
  for (const text of [
    '',
    'a',
    '=1',
    'a==1',
    'a!=1',
    'a>=1',
    'a = 1',
    '{a:1}',
    '{"a":{"b":1}}',
    'a=9007199254740993',
    'a=1e999',
  ])
    assert.throws(() => read(text), coded('ERR_MILLRACE_INVALID_ARGUMENT'), text);
});
