import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { TimestampUnit } from '../../src/text/event-time.ts';
import { fieldRecordReader } from '../../src/text/field-record.ts';
import { readDate } from '../../src/units/dates.ts';

const names = { raw: '', lines: '', records: '', unit: 'UNIT', order: 'ORDER' };
const NOON = Date.UTC(2026, 0, 31, 12);

function timesOf(
  values: readonly string[],
  timestampUnit?: TimestampUnit,
  warn: (text: string) => void = (text) => assert.fail(text),
): unknown[] {
  const read = fieldRecordReader({ timestampField: 't', timestampUnit, names, warn });
  return values.map((value, index) => read(Buffer.from(`{"t":${value}}`), index + 1).timestamp);
}

test('ISO dates are read as programs write them', async () => {
  for (const text of [
    '2026-01-31t12:00z',
    '2026-01-31 13:00:00+01',
    '2026-01-31 08:30:00,000999 -0330',
    '2026-01-31 12:00:00 UTC',
    '20260131T120000Z',
    '2026-01-31T13:00:00\\u002B01:00[Europe/Paris]',
    '2026-01-31T11:59:60Z',
    '2026-01-31T24:00+12:00',
  ])
    assert.deepEqual(timesOf([`"${text}"`]), [NOON], text);
  assert.deepEqual(timesOf(['"2024-02-29"']), [Date.UTC(2024, 1, 29)]);
  const dates = fc.date({ min: new Date('0000-01-01'), max: new Date('9999-12-31'), noInvalidDate: true });
  await fc.assert(fc.property(dates, (date) => timesOf([JSON.stringify(date)])[0] === date.getTime()));
});

test('times of nginx, Go and RFC 2822 mean the same in a field and in an option', () => {
  for (const text of [
    '31/Jan/2026:13:00:00 +0100',
    '[31/Jan/2026:05:00:00 -0700]',
    '2026-01-31 12:00:00 +0000 UTC',
    '2026-01-31 13:00:00.000999999 +0100 CET m=+0.000012345',
    '2026-01-31 20:00:00 +0800 CST m=-12.500000000',
    '2026-01-31 06:00:00 -0600 CST',
    '2026-01-31 09:00:00 -0300 -03',
    '2026-01-31 17:45:00 +0545 +0545',
    'Sat Jan 31 12:00:00 UTC 2026',
    'Sat Jan 31 05:00:00 -0700 2026',
    'Saturday, 31-Jan-26 12:00:00 GMT',
    'Sat, 31 Jan 2026 13:00:00 +0100 (CET)',
    'Sat, 31 Jan 2026 11:59:60 -0000',
    '31 Jan 2026 07:00 EST',
  ]) {
    assert.deepEqual(
      [...timesOf([`"${text}"`]), readDate(text, (reading) => assert.fail(reading))],
      [NOON, NOON],
      text,
    );
  }
});

test('an assumed zone is named, and is not that of the machine', (t) => {
  const before = process.env.TZ;
  t.after(() => (before === undefined ? delete process.env.TZ : (process.env.TZ = before)));
  process.env.TZ = 'Asia/Kolkata';
  const warnings: string[] = [];
  const texts = ['2026/01/31 12:00', '2026/01/31 12:00:00.000123', 'Sat Jan 31 12:00:00 2026', '31 Jan 2026 06:00 CST'];
  const times = timesOf(
    texts.map((text) => `"${text}"`),
    undefined,
    (text) => warnings.push(text),
  );
  assert.deepEqual(times, [NOON, NOON, NOON, NOON]);
  assert.match(warnings.join('\n'), /^line 1: .* read as UTC.*\nline 4: .* read as -06:00.*$/);
  for (const day of ['"Jan 1 2000"', '"2000/01/01"']) {
    assert.deepEqual(
      timesOf([day], undefined, (text) => warnings.push(text)),
      [Date.UTC(2000, 0)],
    );
    assert.match(warnings.pop() ?? '', /2000.* read as UTC/);
  }
});

test('numbers are scaled exactly and rounded down', () => {
  assert.deepEqual(timesOf(['1769860800.001', '"1769860800"', '1.7698608E9', '-1.001', '-1e-9', '-0'], 's'), [
    NOON + 1,
    NOON,
    NOON,
    -1_001,
    -1,
    0,
  ]);
  assert.deepEqual(timesOf([`${NOON}.9`], 'ms'), [NOON]);
  assert.deepEqual(timesOf([`${NOON}999`], 'us'), [NOON]);
  assert.deepEqual(timesOf([`${NOON}999999`], 'ns'), [NOON]);
});

test('a missing zone and a unit that is too small get one warning each', () => {
  const warnings: string[] = [];
  const values = ['"2026-01-31T12:00"', '1769860800'];
  const times = timesOf([...values, ...values], 'ms', (text) => warnings.push(text));
  assert.deepEqual(times, [NOON, NOON / 1_000, NOON, NOON / 1_000]);
  assert.match(warnings.join('\n'), /^line 1: .* read as UTC.*\nline 2: .* is 1970-01-21.*check UNIT$/);
});

test('what would need a guess is refused', () => {
  const code = 'ERR_MILLRACE_INVALID_ARGUMENT';
  assert.throws(() => timesOf([String(NOON)]), { code, message: /line 1: field "t" .* set UNIT/ });
  for (const [message, ...values] of [
    [/outside the years/, String(NOON), '1e999', '-1e999'],
    [/no such date/, '"2026-02-29"', '"2026-13-01"', '"2026-01-00"', '"2026-01-31T24:01Z"'],
    [/order of day and month/, '"01/02/2026"', '"31/01/2026 12:00"', '"01.02.2026"'],
    [/four digits/, '"01.02.26"', '"02 Jan 06 15:04 -0700"'],
    [/no year/, '"Jan  2 15:04:05"'],
    [/no day/, '"2026-01"', '"Jan 2026"'],
    [/date is missing/, '"3:04PM"'],
    [/give its offset/, '"Sat, 31 Jan 2026 12:00:00 IST"', '"Sat Jan 31 12:00:00 CST 2026"'],
    [/must be an ISO/, '"2026-01-31 12:00:00 +0100 +02"'],
    [/weekday is wrong/, '"Mon, 31 Jan 2026 12:00:00 GMT"'],
    [/must be an ISO/, 'null', 'true', '""', '{}', '[1]', '"01/02/2026"', '"2026-01-31 12:00 IST"', '1'.repeat(300)],
  ] as const)
    for (const value of values) assert.throws(() => timesOf([value], 's'), { code, message }, value);
});

test('the order of day and month is given, never guessed', () => {
  const timeOf = (text: string, dateOrder?: 'dmy' | 'mdy'): unknown =>
    fieldRecordReader({ timestampField: 't', dateOrder, names, warn: () => undefined })(
      Buffer.from(`{"t":"${text}"}`),
      1,
    ).timestamp;
  for (const text of ['01/02/2016 15:04', '1.2.2016 3:04 PM', '01-02-2016 16:04 +01:00']) {
    assert.equal(timeOf(text, 'dmy'), Date.UTC(2016, 1, 1, 15, 4), text);
    assert.equal(timeOf(text, 'mdy'), Date.UTC(2016, 0, 2, 15, 4), text);
    assert.throws(() => timeOf(text), /set ORDER to dmy or mdy$/);
  }
  for (const text of ['2016/02/01', '2016-02-01', 'Feb 1 2016']) assert.equal(timeOf(text, 'dmy'), Date.UTC(2016, 1));
  assert.throws(() => timeOf('31/01/2016', 'mdy'), /no such date: check ORDER, which is mdy$/);
  assert.throws(() => timeOf('30/02/2016', 'dmy'), /no such date$/);
  assert.throws(() => timeOf('01/02/16', 'dmy'), /four digits$/);
});

test('a period whose end is the offset of no zone is refused', () => {
  for (const text of ['2026-01-31 20:00-21:00', '2026-01-31T12:00-12:01', '31 Jan 2026 12:00-13:00']) {
    const refusal = { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /no time zone has/ };
    assert.throws(() => timesOf([`"${text}"`]), refusal, text);
  }
});

test('any offset of a time that is no period is read as in 0.6.0, with a warning if no zone has it', () => {
  const texts = [
    '2026-01-31T00:00-12:00',
    '2026-02-01T03:00:00+15:00',
    '2026-01-30T20:04:00-15:56',
    '1 Feb 2026 03:00 +1500',
    '2026-01-30 23:00-13:00',
  ];
  for (const [index, text] of texts.entries()) {
    const warnings: string[] = [];
    assert.deepEqual(
      timesOf([`"${text}"`], undefined, (warning) => warnings.push(warning)),
      [NOON],
    );
    assert.equal(/no zone has that offset/.test(warnings.join()), index > 0, text);
  }
});

test('a period whose end could be an offset gets one warning', () => {
  const warnings: string[] = [];
  const texts = [
    '2026-01-31 07:00-05:00',
    '2026-01-31T03:00-09:00',
    '2026-01-31 03:00-09:00',
    '2026-01-31 04:00-08:00',
  ];
  assert.deepEqual(
    timesOf(
      texts.map((text) => `"${text}"`),
      undefined,
      (text) => warnings.push(text),
    ),
    Array(4).fill(NOON),
  );
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, /^line 3: .* of a period, give only the start$/);
});
