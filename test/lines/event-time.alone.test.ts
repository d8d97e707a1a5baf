import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { TimestampUnit } from '../../src/text/event-time.ts';
import { fieldRecordReader } from '../../src/text/field-record.ts';
import { PARAMETER_NAMES } from '../../src/text/input-forms.ts';
import type { DateOrder } from '../../src/units/calendar-day.ts';
import { readDate } from '../../src/units/dates.ts';

const names = { ...PARAMETER_NAMES, unit: 'UNIT', order: 'ORDER' };
const NOON = Date.UTC(2026, 0, 31, 12);

function timesOf(values: readonly string[], timestampUnit?: TimestampUnit, dateOrder?: DateOrder): unknown[] {
  const read = fieldRecordReader({ timestampField: 't', timestampUnit, dateOrder, names });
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
    assert.deepEqual([...timesOf([`"${text}"`]), readDate(text)], [NOON, NOON], text);
  }
});

test('a time without a zone is UTC, and not that of the machine', (t) => {
  const before = process.env.TZ;
  t.after(() => (before === undefined ? delete process.env.TZ : (process.env.TZ = before)));
  process.env.TZ = 'Asia/Kolkata';
  const texts = ['"2026/01/31 12:00"', '"2026-01-31T12:00:00.000123"', '"Sat Jan 31 12:00:00 2026"'];
  assert.deepEqual(timesOf(texts), [NOON, NOON, NOON]);
  assert.deepEqual(timesOf(['"Jan 1 2000"', '"2000/01/01"']), [Date.UTC(2000, 0), Date.UTC(2000, 0)]);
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

test('a unit is believed, also for a time in 1970', () => {
  const times = (['ms', 'us', 'ns'] as const).flatMap((unit) => timesOf(['1769860800'], unit));
  assert.deepEqual(times, [1_769_860_800, 1_769_860, 1_769]);
  assert.deepEqual([...timesOf(['999999999'], 'us'), ...timesOf(['30000000'], 's')], [999_999, 3e10]);
});

test('a date in digits is read with the order ymd, which its error names', () => {
  for (const digits of ['2026013112', '"202601311200"', '20260131120000', '20260131120000000', '20260131120000.0']) {
    assert.deepEqual(timesOf([digits], undefined, 'ymd'), [NOON]);
    assert.throws(() => timesOf([digits]), /add ORDER=ymd if that is 2026-01-31T12:00:00.000Z, or set UNIT/);
  }
  assert.deepEqual(timesOf(['20260131', '20260131120000123'], undefined, 'ymd'), [Date.UTC(2026, 0, 31), NOON + 123]);
  for (const digits of ['20260230', '202601311', '202601311260', '1769860800', '-20260131']) {
    assert.throws(() => timesOf([digits], undefined, 'ymd'), /which is no date/);
  }
  assert.deepEqual(timesOf(['2018091500'], 's'), [2_018_091_500_000]);
  assert.throws(() => timesOf([], 's', 'ymd'), /must not be combined/);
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
    [/give its offset/, '"Sat, 31 Jan 2026 12:00:00 IST"', '"Sat Jan 31 12:00:00 CST 2026"', '"31 Jan 2026 06:00 CST"'],
    [/must be an ISO/, '"2026-01-31 12:00:00 +0100 +02"'],
    [/weekday is wrong/, '"Mon, 31 Jan 2026 12:00:00 GMT"'],
    [/must be an ISO/, 'null', 'true', '""', '{}', '[1]', '"01/02/2026"', '"2026-01-31 12:00 IST"', '1'.repeat(300)],
  ] as const)
    for (const value of values) assert.throws(() => timesOf([value], 's'), { code, message }, value);
});

test('the order of day and month is given, never guessed', () => {
  const timeOf = (text: string, dateOrder?: DateOrder): unknown =>
    fieldRecordReader({ timestampField: 't', dateOrder, names })(Buffer.from(`{"t":"${text}"}`), 1).timestamp;
  for (const text of ['01/02/2016 15:04', '1.2.2016 3:04 PM', '01-02-2016 16:04 +01:00']) {
    assert.equal(timeOf(text, 'dmy'), Date.UTC(2016, 1, 1, 15, 4), text);
    assert.equal(timeOf(text, 'mdy'), Date.UTC(2016, 0, 2, 15, 4), text);
    assert.throws(() => timeOf(text), /set ORDER to dmy or mdy$/);
  }
  for (const text of ['2016/02/01', '2016-02-01', 'Feb 1 2016']) assert.equal(timeOf(text, 'dmy'), Date.UTC(2016, 1));
  assert.throws(() => timeOf('31/01/2016', 'mdy'), /no such date: check ORDER, which is mdy$/);
  assert.throws(() => timeOf('01/02/2016', 'ymd'), /ambiguous.*check ORDER, which is ymd$/);
  assert.throws(() => timeOf('30/02/2016', 'dmy'), /no such date$/);
  assert.throws(() => timeOf('01/02/16', 'dmy'), /four digits$/);
});

test('a time that may be a period is refused', () => {
  for (const text of ['2026-01-31 20:00-21:00', '2026-01-31T12:00-12:01', '2026-01-31 03:00-09:00']) {
    const refusal = { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /may be a period/ };
    assert.throws(() => timesOf([`"${text}"`]), refusal, text);
  }
});

test('any offset of a time that is no period is applied', () => {
  for (const text of [
    '2026-01-31T00:00-12:00',
    '2026-02-01T03:00:00+15:00',
    '2026-01-30T20:04:00-15:56',
    '1 Feb 2026 03:00 +1500',
    '2026-01-30 23:00-13:00',
    '2026-01-31 07:00-05:00',
    '2026-01-31T03:00-09:00',
    '2026-01-31 03:00:00-09:00',
  ])
    assert.deepEqual(timesOf([`"${text}"`]), [NOON], text);
});
