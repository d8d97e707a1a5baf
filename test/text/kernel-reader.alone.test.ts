/** The kernel is a second path from lines to records, and must not give a second answer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { StagedRecords } from '../../src/append/staged-records.ts';
import { textMemory } from '../../src/codec/text-memory.ts';
import { HEADER_NAME_BYTES_MAX, HEADERS_BYTES_MAX, HEADERS_MAX, KEY_BYTES_MAX } from '../../src/limits/limits.ts';
import { assertSameRecords, outcomeOf, type Reading } from '../support/both-paths.ts';
import { splitAt, places } from '../support/input-samples.ts';
import { shortOrLong } from '../support/length.ts';
import { USUAL_TEXTS } from '../support/text-samples.ts';

const TEXT_INPUT_BYTES = textMemory()!.input.length;
const TEXT_ROWS = textMemory()!.offsets.length;
const SAMPLES = Object.entries(USUAL_TEXTS);
const RUNS = { numRuns: shortOrLong(300, 20_000) };
const PIECES = [
  ...Array.from('",;\t\\{}[]:.-+eEtTzZ/= 0169\r\n\0é\u00a0\ufeff\u212a😀'),
  ...['""', '\r\n', '\\u', '\\ud800', '\\udc00', '\\u0000', 'null', 'true', '\n\n', '-0', '1e3', '24', '60', ' UTC'],
  ...['time,user,note\n', ' NOTE,user,Time\n', ',,\n', '"user":', '"key":', '"offset":1,', '"headers":null,'],
].map((piece) => Buffer.from(piece));

const same = (text: string, reading: Reading) =>
  assertSameRecords([Buffer.from(text)], { hasRejects: true, ...reading });
const firstLines = (text: string, count: number) => Buffer.from(`${text.split('\n').slice(0, count).join('\n')}\n`);

for (const [name, [text, reading]] of SAMPLES) {
  test(`the kernel takes ${name}, at every chunk boundary`, async (t) => {
    const push = t.mock.method(StagedRecords.prototype, 'push');
    assert.equal((await outcomeOf([Buffer.from(text)], reading)).records.length, 60);
    // The reader gets the first line of a publisher, one that deserves a warning, and an odd row.
    assert.ok(push.mock.callCount() <= 3, `the reader took ${push.mock.callCount()} lines`);
    push.mock.restore();
    await assertSameRecords([Buffer.from(text)], reading);
    const short = firstLines(text, reading.csv ? 7 : 4);
    const whole = await assertSameRecords([short], reading);
    for (let at = 1; at < short.length; at += 1)
      assert.deepEqual(await outcomeOf(splitAt(short, [at]), reading), whole);
  });
}

test('mutated lines give the same records, rejects, warnings, errors and places to resume', async () => {
  const piece = fc.oneof({ weight: 5, arbitrary: fc.constantFrom(...PIECES) }, fc.uint8Array({ maxLength: 2 }));
  const edits = fc.array(fc.tuple(fc.noBias(fc.nat()), fc.nat(3), piece), { minLength: 1, maxLength: 12 });
  const manner = fc.record({
    hasRejects: fc.nat(4).map(Boolean),
    fromLine: fc.constantFrom(1, 1, 1, 4),
    raw: fc.boolean(),
  });
  const property = fc.property(
    fc.constantFrom(...SAMPLES),
    edits,
    places,
    manner,
    async (sample, all, splits, given) => {
      const [, [text, reading]] = sample;
      let bytes = firstLines(text, 16);
      for (const [place, removed, added] of all) {
        const at = place % bytes.length;
        bytes = Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(at + removed)]);
      }
      const { raw, ...rest } = given;
      await assertSameRecords(splitAt(bytes, splits), { ...reading, ...rest, ...(raw && !reading.csv && { raw }) });
    },
  );
  await fc.assert(property, RUNS);
});

test('a timestamp in a wrong unit is set aside with its line, among old records that are stored', async () => {
  const times = [1e12, 1e12, Math.floor(Date.now() / 1_000), 1e12, 1_000 * Date.now(), 1e12];
  const text = times.map((timestamp) => `{"value":"v","timestamp":${timestamp}}\n`).join('');
  const { records, said } = await same(text, { format: 'records', limits: { maxAge: 86_400_000 } });
  assert.equal(records.length, 5);
  assert.match(String(said), /line 5: timestamp \d+ is beyond the year 9999/);
});

test('generated times are read alike', async () => {
  const of = (...choices: string[]) => fc.constantFrom(...choices);
  const two = (max: number) => fc.nat(max).map((number) => String(number).padStart(2, '0'));
  const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((all) => all.join(''));
  const maybe = (part: fc.Arbitrary<string>) => fc.oneof(of(''), part, part);
  const short = (max: number) => fc.oneof(two(max), two(max), fc.nat(max).map(String));
  const year = of('0000', '0999', '1000', '1499', '1500', '1900', '1969', '2000', '2024', '9999', '24', '20245');
  const day = of('-', '-', '/', '.').chain((dash) =>
    fc.oneof(
      joined(year, of(dash), short(13), of(dash, dash, dash, '-'), short(32)),
      joined(short(13), of(dash), short(13), of(dash), year),
      joined(short(32), of(dash), short(32), of(dash), year),
    ),
  );
  const zone = fc.oneof(
    of('Z', 'z', ' UTC', 'GMT', ' Z', ' AM', ' pm', 'PM', ' xm'),
    joined(of('+', '-', ' +'), two(15), of('', ':00', '30', ':60', ':')),
  );
  const seconds = joined(of(':'), two(61), maybe(of('.1', ',12', '.123456789', '.')));
  const date = joined(
    day,
    maybe(joined(of('T', 't', ' ', ' '), short(25), of(':'), two(60), maybe(seconds), maybe(zone))),
  );
  const digits = fc.string({ unit: of('0', '1', '9'), maxLength: 22, size: 'max' });
  const number = joined(of('', '', '-'), digits, maybe(joined(of('.'), digits)));
  const units = fc.constantFrom({}, ...(['s', 'ms', 'us', 'ns'] as const).map((timestampUnit) => ({ timestampUnit })));
  const orders = fc.constantFrom({}, { dateOrder: 'dmy' } as const, { dateOrder: 'mdy' } as const);
  const times = fc.array(fc.oneof(date, date, number), { minLength: 12, maxLength: 12 });
  const property = fc.property(times, units, orders, async (all, unit, order) => {
    await same(all.map((time) => `{"t":"${time}"}\n`).join(''), { timestampField: 't', ...unit, ...order });
  });
  await fc.assert(property, RUNS);
});

test('generated objects give the same field for a path', async () => {
  const name = fc.constantFrom('"a"', '"b"', '"a.b"', '""', '"0"', String.raw`"\u0061"`, String.raw`"\ud800"`);
  const scalar = fc.constantFrom(
    '1',
    '-0',
    '1.5',
    '9007199254740992',
    '"x"',
    '""',
    'null',
    'false',
    String.raw`"\ud800"`,
  );
  const { object } = fc.letrec<{ value: string; object: string }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      scalar,
      tie('object'),
      fc.array(tie('value'), { maxLength: 2 }).map((all) => `[${all.join()}]`),
    ),
    object: fc
      .array(fc.tuple(name, tie('value')), { maxLength: 4 })
      .map((all) => `{${all.map((pair) => pair.join(' : ')).join()}}`),
  }));
  const path = fc.array(fc.constantFrom('a', 'b', '0', '1', '00', ''), { minLength: 1, maxLength: 3 });
  const property = fc.property(fc.array(object, { minLength: 12, maxLength: 12 }), path, async (objects, parts) => {
    await same(objects.join('\n'), { keyField: parts.join('.') });
  });
  await fc.assert(property, RUNS);
});

test('generated rows are read alike', async () => {
  const cell = fc.constantFrom(
    '',
    ' ',
    'a',
    ' B',
    'b',
    'x',
    '"x"',
    '""',
    '"a\nb"',
    '"a,\n,b"',
    '"""',
    'x"',
    '" "',
    '\u00a0',
    'x\r',
    '\ufeffa',
  );
  const row = fc.tuple(fc.array(cell, { minLength: 2, maxLength: 4 }), fc.constantFrom('\n', '\n', '\r\n', '\r\r\n'));
  const header = fc.constantFrom('a,b,c', ',a,b', 'a,,', 'a,A,b', 'a,b', 'a,b,,');
  const options = fc.constantFrom<Reading>(
    {},
    { keyField: 'a' },
    { singleHeader: true },
    { quote: 'none' },
    { columns: ['x', 'y', 'z'] },
  );
  const property = fc.property(header, fc.array(row), options, places, async (names, rows, given, splits) => {
    const text = Buffer.from(`${names}\n${rows.map(([cells, end]) => cells.join() + end).join('')}`);
    await assertSameRecords(splitAt(text, splits), {
      csv: true,
      separator: ',',
      headerLine: 1,
      hasRejects: true,
      ...given,
    });
  });
  await fc.assert(property, RUNS);
});

test('a header is known in any case and behind any space', async () => {
  for (let point = 0; point < 0x20000; point += 1) {
    const letter = String.fromCodePoint(point);
    const lower = letter.toLowerCase();
    const isOdd = lower !== letter && (lower.toUpperCase() !== letter || point % 64 === 0);
    if (!isOdd && (letter.trim() !== '' || '\r\n'.includes(letter))) continue;
    const text = `${lower.trim()}x,y\n1,2\ny,${letter}x\n`;
    const { said } = await same(text, { csv: true, separator: ',', headerLine: 1 });
    assert.match(String(said.at(-1)), /another order/, `U+${point.toString(16)}`);
  }
});

test('both paths have the same limits', async () => {
  const records = (more: number) => [
    { key: 'k'.repeat(KEY_BYTES_MAX + more) },
    { headers: [['n'.repeat(HEADER_NAME_BYTES_MAX + more), 'v']] },
    { headers: [['n', 'v'.repeat(HEADERS_BYTES_MAX - 1 + more)]] },
    { headers: Array(HEADERS_MAX + more).fill(['n', null]) },
    { key: 'k', value: 'v'.repeat(99_999 + more) },
    { timestamp: -Number.MAX_SAFE_INTEGER - more },
  ];
  const text = [0, 1].flatMap(records).map((record) => `${JSON.stringify({ value: null, ...record })}\n`);
  const outcome = await same(text.join(''), { format: 'records', limits: { maxRecordBytes: 100_000 } });
  assert.deepEqual([outcome.records.length, outcome.said.length], [6, 6]);
  await same(text.join(''), { format: 'records', header: [['h', null]] });
  await same('a\nb\nc\nd\n', { header: [['', null]] });
});

test("lines beyond the kernel's own limits are stored", async () => {
  const nested = (levels: number) => `${'{"k":'.repeat(levels)}1${'}'.repeat(levels)}`;
  const wide = (members: number) => `{"k":1${',"m":0'.repeat(members)}}`;
  const long = `{"k":1,"m":"${'x'.repeat(TEXT_INPUT_BYTES)}"}`;
  const lines = [wide(0), wide(0), wide(1_023), wide(1_024), long, `{"k":1,"m":${nested(62)},"n":${nested(64)}}`];
  const many = `${lines.join('\n')}\n${`${wide(0)}\n`.repeat(3 * TEXT_ROWS)}`;
  assert.equal((await same(many, { keyField: 'k' })).records.length, lines.length + 3 * TEXT_ROWS);
  for (const levels of [15, 16, 17])
    await same(`${nested(levels)}\n`.repeat(4), { keyField: `k${'.k'.repeat(levels - 1)}` });
  const path = 'k'.repeat(1_025);
  assert.equal((await same(`{"${path}":1}\n`.repeat(4), { keyField: path })).records.length, 4);
  for (const columns of [1_024, 1_025]) {
    const row = (prefix: string) => `${Array.from({ length: columns }, (_, index) => `${prefix}${index}`).join()}\n`;
    assert.equal((await same(row('c') + row('').repeat(3), { csv: true })).records.length, 3);
  }
  const escapes = `a,b\n1,2\n3,4\n5,${'\x01'.repeat(TEXT_INPUT_BYTES - 100)}\n`;
  assert.equal((await same(escapes, { csv: true })).records.length, 3);
});

test('inputs that take turns in the kernel get their own lines', async () => {
  const header = [['h', Buffer.alloc(60_000)] as const];
  const inputs = SAMPLES.map(([, [text, reading]]) => [[Buffer.from(text)], { ...reading, header }] as const);
  const together = await Promise.all(inputs.map((input) => outcomeOf(...input)));
  for (const [index, input] of inputs.entries()) assert.deepEqual(together[index], await outcomeOf(...input));
});
