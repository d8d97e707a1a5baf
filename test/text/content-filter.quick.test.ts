/** The kernel and the scanner must both select what `JSON.parse` would. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { SeededRandom } from '../../src/base/random.ts';
import { switchTextKernel } from '../../src/codec/text-memory.ts';
import type { FieldValue, FilterOptions, Where } from '../../src/index.ts';
import { ReadFilter } from '../../src/read/read-filter.ts';
import { testsOf } from '../../src/text/conditions.ts';
import { fieldRecordReader } from '../../src/text/field-record.ts';
import { KernelFilter, UNSURE } from '../../src/text/kernel-filter.ts';
import { modelOf } from '../support/filter-model.ts';
import { shortOrLong } from '../support/length.ts';
import { stagedOf } from '../support/staged-records.ts';
import { coded } from '../support/test-store.ts';

const ID = 812345678901234562n;
const NAMES = ['a', 'b', 'a.b', '0', 'é', 'n/"', '__proto__'];
const STRINGS = [
  ...['LAX', 'LA', '', 'null', 'é😀', 'é\uff5e', 'a"b', 'a\\b', '/\n', '\ud800', '\ufffd', 'long '.repeat(15), '"a":7'],
  ...['7', '07', '-7.5', '7.', '7e1', '7ex', `${ID}`, `0${ID}`],
];
const NUMBERS = [
  ...'0 -0 0.0 -0.0 7 7.0 -7 70 70.00 0.7e1 7E0 21.5 21.50 0.000001 0.0000001 1e-7 1e21 6.99999999999999999999'.split(
    ' ',
  ),
  ...'0.1 0.10000000000000001 0.30000000000000004 9007199254740991 9007199254740992 9007199254740993'.split(' '),
  ...[ID, ID + 1n, -ID, -ID - 1n, 10n ** 21n, 10n ** 18n, 10n ** 18n - 1n].map(String),
  ...[`${ID}.0`, `${ID}.5`, `-${ID}.5`, '8.12345678901234562e17', '1e18', `0.${'3'.repeat(50)}`, '1e999'],
];
const LITERALS = ['true', 'false', 'null'];
const BOUNDS = [
  ...STRINGS,
  ...[0, -0, 7, -7, 70, 21.5, 0.1, 0.1 + 0.2, 1 / 3, 1e-6, 1e-7, 1e21, Number.MAX_SAFE_INTEGER],
  ...[7n, 2n ** 53n, 2n ** 53n + 1n, ID, ID + 1n, -ID, 10n ** 18n, 10n ** 21n],
];
const WANTED: readonly FieldValue[] = [...BOUNDS, true, false, null];
const PARTS = [
  '',
  'A',
  'LAX',
  'é',
  '😀',
  '"',
  'a"b',
  '\\',
  '\\u00',
  '/',
  '\n',
  '7',
  '":7',
  'g long',
  '\ufffd',
  'a":"L',
];

function samples(random: SeededRandom) {
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const some = <T>(most: number, make: () => T): T[] => Array.from({ length: random.below(most + 1) }, make);
  const space = () => (random.below(8) === 0 ? pick([' ', '\n', '\r\t']) : '');
  const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const string = (text: string) =>
    random.below(12) > 0
      ? JSON.stringify(text).replace('/', pick(['/', '\\/']))
      : `"${text.split('').map(escape).join('')}"`;
  const spaced = (text: string) => space() + text + space();
  const object = (depth: number): string =>
    `{${some(6, () => `${spaced(string(pick(NAMES)))}:${spaced(json(depth + 1))}`).join()}${space()}}`;
  const json = (depth: number): string => {
    const kind = random.below(depth > 2 ? 5 : 9);
    if (kind < 5) return kind < 2 ? string(pick(STRINGS)) : pick(kind < 4 ? NUMBERS : LITERALS);
    return kind < 7 ? `[${some(3, () => spaced(json(depth + 1))).join()}${space()}]` : object(depth);
  };
  const value = (): Buffer | null => {
    const bytes = Buffer.from(spaced(random.below(10) === 0 ? json(0) : object(0)));
    const corruption = random.below(20);
    if (corruption === 0) return random.below(2) === 0 ? null : bytes.subarray(0, random.below(bytes.length));
    if (corruption < 3) bytes[random.below(bytes.length)] = pick([0, 0x22, 0x2c, 0x5c, 0x7d, 0xe9, 0xff]);
    return bytes;
  };
  const path = () => [pick(NAMES), ...some(random.below(3), () => pick(NAMES))].join('.');
  const values = () => (random.below(2) === 0 ? pick(WANTED) : some(pick([3, 20]), () => pick(WANTED)));
  const parts = () => (random.below(4) > 0 ? pick(PARTS) : [pick(PARTS), pick(PARTS)]);
  const condition = () =>
    pick<() => [string, unknown]>([
      () => [pick(['eq', 'ne']), values()],
      () => [pick(['gt', 'gte']), pick(BOUNDS)],
      () => [pick(['lt', 'lte']), pick(BOUNDS)],
      () => ['exists', random.below(2) === 0],
      () => ['contains', parts()],
    ])();
  const field = () => [
    path(),
    random.below(4) === 0 ? values() : Object.fromEntries([condition(), ...some(1, condition)]),
  ];
  const where = () => Object.fromEntries([field(), ...some(random.below(2), field)]) as Where;
  const filter = (): FilterOptions =>
    pick([{ where: where() }, { where: where() }, { contains: parts() }, { where: where(), contains: parts() }]);
  return { value, filter };
}

const batchOf = (values: readonly (Buffer | null)[]) =>
  stagedOf(values.map((value) => ({ key: 'k', value }))).toBatch();

/** Returns the indexes of the values that a filter selects, after checking that every way to apply it agrees. */
function selector(given: readonly (Buffer | string | null)[]): (options: FilterOptions) => number[] {
  const values = given.map((value) => (typeof value === 'string' ? Buffer.from(value) : value));
  const batch = batchOf(values);
  return (options) => {
    const [first = [], ...others] = [false, true].flatMap((isOn) => {
      switchTextKernel(isOn);
      const filter = ReadFilter.of(options)!;
      const alone = values.flatMap((value, index) => {
        const view = new DataView(value?.buffer ?? new ArrayBuffer(0), value?.byteOffset);
        const content = { contentAt: 0, keyWord: 0, valueBytes: value?.length ?? -1, timestamp: 0 };
        return filter.admits(view, content) ? [index] : [];
      });
      return [alone, Array.from(filter.apply(batch), ({ offset }) => offset)];
    });
    for (const other of others) assert.deepEqual(other, first, inspect(options, { depth: 4 }));
    return first;
  };
}

/** Returns what compares a filter with the model, and counts its matches. */
function checker(values: readonly (Buffer | null)[]): (options: FilterOptions) => number {
  const select = selector(values);
  const models = values.map(modelOf);
  return (options) => {
    const expected = models.flatMap((matches, index) => (matches(options) ? [index] : []));
    assert.deepEqual(select(options), expected, inspect(options, { depth: 4 }));
    return expected.length;
  };
}

for (let seed = 1; seed <= shortOrLong(2, 40); seed += 1) {
  test(`where and contains select what JSON.parse does, with seed ${seed}`, () => {
    const { value, filter } = samples(new SeededRandom(seed));
    const check = checker(Array.from({ length: 200 }, value));
    const matches = Array.from({ length: 150 }, () => check(filter()));
    assert.ok(matches.filter((count) => count > 0).length > 50, matches.join());
  });
}

test('each spelling of a value compares with each operand as JSON.parse says', () => {
  const texts = [...STRINGS.map((text) => JSON.stringify(text)), ...NUMBERS, ...LITERALS];
  const check = checker(texts.map((text) => Buffer.from(`{"a":${text}}`)));
  for (const a of WANTED) assert.ok(check({ where: { a } }) > 0, String(a));
  for (const bound of BOUNDS) for (const name of ['gt', 'gte', 'lt', 'lte']) check({ where: { a: { [name]: bound } } });
  assert.equal(check({ where: { a: [] } }), 0);
  assert.equal(check({ where: {} }), texts.length);
});

test('an id of 64 bits finds no neighbour', () => {
  const select = selector([ID - 1n, ID, ID + 1n, `"${ID}"`, `[1,${ID}]`].map((id) => `{"id":${id}}`));
  assert.deepEqual(select({ where: { id: ID } }), [1, 4]);
  assert.deepEqual(select({ where: { id: { gt: ID } } }), [2]);
  assert.deepEqual(select({ where: { id: { gte: ID, lte: ID } } }), [1, 3, 4]);
  assert.throws(() => select({ where: { id: Number(ID) } }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'bigint'));
});

test('what each condition does with a missing field, null, other types and arrays', () => {
  const fields = ['7', '"7"', '"x7"', 'null', '[]', '[1,[7]]', '[1,9]', '{"b":7}', '["x7"]'];
  const select = selector([...fields.map((field) => `{"a":${field}}`), '{}', '[{"a":7}]', 'a=7', null]);
  for (const [a, expected] of [
    [7, [0, 5]],
    [null, [3]],
    [{ ne: 7 }, [1, 2, 3, 4, 6, 7, 8, 9]],
    [{ gte: 5, lt: 8 }, [0, 1, 5]],
    [{ gt: 'w' }, [2, 8]],
    [{ contains: '7' }, [1, 2, 8]],
    [{ exists: true }, [0, 1, 2, 3, 4, 5, 6, 7, 8]],
    [{ exists: false }, [9]],
  ] as const)
    assert.deepEqual(select({ where: { a } }), expected, inspect(a));
});

test('contains sees through escapes, keeps the case, and stays within a value', () => {
  const select = selector([String.raw`{"m":"\/caf\u00E9 a\"b \ud83d\ude00"}`, String.raw`C:\new /café`, '', null, 'k']);
  assert.deepEqual(select({ contains: '/café' }), [0, 1]);
  assert.deepEqual(select({ contains: ['a"b', '😀'] }), [0]);
  assert.deepEqual(select({ contains: 'C:\\new' }), [1]);
  assert.deepEqual(select({ contains: 'Café' }), []);
  assert.deepEqual(select({ contains: 'k' }), [4]);
  assert.deepEqual(select({ contains: 'kk' }), []);
  assert.deepEqual(select({ contains: '' }), [0, 1, 2, 4]);
});

test('a dotted name hides no nested field, from a filter or from keyField', () => {
  const lines = [
    '{"a.b":{"x":1},"a":{"b":{"c":"k"}}}',
    '{"a":{"b.c":"k","b":{}},"a.b":[]}',
    '{"a.b.c":"j","a":{"b.c":"k"}}',
  ];
  assert.deepEqual(selector(lines)({ where: { 'a.b.c': 'k' } }), [0, 1, 2]);
  const read = fieldRecordReader({ keyField: 'a.b.c', names: {} } as never);
  assert.equal(lines.map((line) => String(read(Buffer.from(line), 1).key)).join(), 'k,k,j');
  assert.throws(() => read(Buffer.from('{"a.b":{},"a":{"b":{}}}'), 1), /is missing/);
});

test('a path in a familiar spelling finds its field, and also a field of that very name', () => {
  const paths = [
    ...['items.0.sku', 'items.sku', '.items[0].sku', '$.items[0].sku', 'items[*].sku', '.items[].sku', '/items/0/sku'],
    ...["$['items'][0]['sku']", '."items".[0]."sku"', '[items][0][sku]', "items->0->>'sku'"],
  ];
  for (const path of paths) {
    const select = selector(['{"items":[{"sku":"a1"}]}', '{"items":[{"sku":"a2"}]}', JSON.stringify({ [path]: 'a1' })]);
    assert.deepEqual(select({ where: { [path]: 'a1' } }), [0, 2], path);
    assert.deepEqual(select({ where: { [path]: { ne: 'a1' } } }), [1], path);
  }
  for (const path of ['*', 'a.*.b', '**.b', '$..b', 'a[-1]', 'a[0:2]', 'a[0,1]', 'a[?(@.b)]', 'a >', 'a>=']) {
    const select = selector([JSON.stringify({ [path]: 1 })]);
    assert.throws(() => select({ where: { [path]: 1 } }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'double quotes'));
    assert.deepEqual(select({ where: { [`"${path}"`]: 1 } }), [0], path);
  }
  assert.deepEqual(selector(['{"":{"a":1}}', '{"":1}'])({ where: { '.a': 1, '': { exists: true } } }), [0]);
});

test('the kernel is sure of the usual records', () => {
  const lines = Array.from({ length: 60 }, (_, level) => {
    const err = { stack: 'Error: "timeout"\n    at é', took: level / 7 };
    return Buffer.from(`{"id":${ID + BigInt(level)},${JSON.stringify({ level, tags: [{ is: ['a'] }], err }).slice(1)}`);
  });
  switchTextKernel(true);
  for (const { where, contains } of [
    { where: { level: { gte: 50 }, 'tags.is': 'a' } },
    { where: { '$.tags[0].is': { ne: ['b', 7] }, 'err.took': { lt: 2.5 } } },
    { where: { id: [ID, ID + 9n], 'err.stack': { contains: 'timeout', exists: true } } },
    { contains: '"timeout"' },
  ])
    assert.ok(!new KernelFilter(testsOf(where, contains)).verdictsOf(batchOf(lines)).includes(UNSURE), inspect(where));
});

test('what is too large, wide or deep for the kernel is judged all the same', () => {
  const members = Array.from({ length: 1_100 }, (_, index) => `"m${index}":${index}`).join();
  const select = selector([
    `{"a":"x","pad":"${'p'.repeat(300_000)}"}`,
    `{"a":"x",${members}}`,
    `{"a":"x","in":{${members}}}`,
    `{"deep":${'['.repeat(50_000)}1${']'.repeat(50_000)},"a":"x"}`,
    `${'{"a":['.repeat(16)}7${']}'.repeat(16)}`,
    '\ufeff{"a":"x"}',
    Buffer.from('{"a":"x","b":"é"}', 'latin1'),
  ]);
  assert.deepEqual(select({ where: { a: 'x' } }), [0, 1, 2, 3, 6]);
  assert.deepEqual(select({ where: { 'in.m0': 0 } }), [2]);
  assert.deepEqual(select({ where: { deep: 1 } }), [3]);
  assert.deepEqual(select({ where: { [Array(16).fill('a').join('.')]: 7 } }), [4]);
  assert.deepEqual(select({ where: { m1099: Array.from({ length: 2_000 }, (_, index) => index) } }), [1]);
  assert.deepEqual(select({ where: { pad: 'p'.repeat(300_000) } }), [0]);
  assert.deepEqual(select({ contains: members.slice(0, 1_000) }), [1, 2]);
});

test('a filter that could be meant otherwise is refused', () => {
  const many = Object.fromEntries(Array.from({ length: 65 }, (_, index) => [index, 1]));
  const values = [undefined, NaN, 2 ** 53, 10n ** 300n, new Date(), /x/, [[1]], [undefined], Array(1), {}, { b: 1 }];
  const conditions = [{ gt: null }, { lt: [1] }, { gte: undefined }, { gt: 2 ** 63 }, { exists: 1 }, { contains: 7 }];
  const wheres = [
    ...[null, 'a=1', [], new Map(), many, { ['a.'.repeat(16)]: 1 }, { ['a'.repeat(1_025)]: 1 }, { '\ud800': 1 }],
    ...[...values, ...conditions].map((a) => ({ a })),
  ];
  const assertRefused = (options: object, message: string) =>
    assert.throws(() => ReadFilter.of(options), coded('ERR_MILLRACE_INVALID_ARGUMENT', message), inspect(options));
  for (const where of wheres) assertRefused({ where }, 'where');
  for (const key of [7, ['a'], '\ud800']) assertRefused({ key }, 'key');
  for (const contains of [7, null, /a/, '\ud800', Array(65).fill('a')]) assertRefused({ contains }, 'contains');
  assertRefused({ where: { a: { $gte: 1 } } }, 'write gte');
  assertRefused({ where: { a: { in: [1] } } }, 'write eq');
  assertRefused({ where: { user: { id: 1 } } }, 'user.id');
});

test('a filter tells the key and the strings that a match must have', () => {
  const plain = { a: 'x', b: { eq: ['y', 'z'], gt: 'a' }, c: [] };
  const others = { d: ['7', 7], e: null, f: '\ufffd', g: '\ud800', h: { ne: 'x' }, i: { contains: 'x' } };
  const { key, requiredStrings } = ReadFilter.of({ key: 'k', where: { ...plain, ...others }, contains: 'x' })!;
  assert.deepEqual({ key, requiredStrings }, { key: Buffer.from('k'), requiredStrings: [['x'], ['y', 'z'], []] });
  assert.deepEqual(ReadFilter.of({ key: null })!.requiredStrings, []);
});
