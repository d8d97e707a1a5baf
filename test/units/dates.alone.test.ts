import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import * as fc from 'fast-check';
import { readDate, readExactDate } from '../../src/units/dates.ts';
import { readTime, timeText } from '../../src/units/place.ts';
import { coded } from '../support/test-store.ts';

const ZONES = ['UTC', 'Europe/Berlin', 'America/New_York', 'Asia/Kolkata', 'Australia/Lord_Howe'];

/** `Date.parse` reads all of these correctly. */
const UNAMBIGUOUS = `
  2026-12-01 | 2026-12 | 2026-12-01Z | 2026-1-5 | 2026-12-01T10:00 | 2026-12-01 10:00:05 | 2026-12-01t10:00:05z
  2026-12-01T10:00:05.1239+05:30 | 2026-12-01T10:00:05.5-0800 | 2026-12-01 10:00:05+01 | 2026-12-01T24:00:00Z
  +012026-12-01T10:00:00Z | -000001-01-01 | 0001-01-01T00:00:00Z | 2028-02-29 | 2026-12-01 10:00:05 +0000 UTC
  Tue, 01 Dec 2026 10:00:05 GMT | 1 Dec 2026 10:00 -0330 | Tue, 1 Dec 2026 10:00:05 +0100 (CET) | 1 Dec 2026 10:00 EST
  Tuesday, 01-Dec-26 10:00:05 GMT | Sunday, 06-Nov-94 08:49:37 GMT | Tue Dec  1 10:00:05 2026 | 2026/12/01-10:00:05
  Tue Dec  1 10:00:05 UTC 2026 | Tue Dec  1 10:00:05 -03 2026 | Tue 01 Dec 2026 10:00:05 PM PST
  Tue Dec 1 10:00:05 2026 +0100 | Tue Dec 01 2026 10:00:05 GMT+0100 (Central European Standard Time)
  2026/12/01 | 2026.12.01 10:00 | Dec 1 2026 | Sept. 1, 2026 | Dec 2026 | 1 December 2026 10:00 PM | 1 Dec 2026 12:30 am
  2026-12-01:10:00:05 | 2026/12/01-10:00
  01-Dec-2026 | 1 novembre 2026 | 10:00 Dec 1 2026 | Dec 1 2026 GMT+2 | 12/31/2026 | 05/05/2026 | 12/31/2026, 9:05:00 PM
`;

function inZone(zone: string, work: () => void): void {
  const before = process.env.TZ;
  process.env.TZ = zone;
  try {
    work();
  } finally {
    if (before === undefined) delete process.env.TZ;
    else process.env.TZ = before;
  }
}

function iso(text: string): string {
  return new Date(readDate(text)).toISOString();
}

const refusal = (...parts: string[]) => coded('ERR_MILLRACE_INVALID_ARGUMENT', ...parts);

suite('dates', () => {
  test('unambiguous forms mean what they mean to Date.parse in UTC', () => {
    inZone('UTC', () => {
      for (const text of UNAMBIGUOUS.trim().split(/ \| |\n +/)) assert.equal(readDate(text), Date.parse(text), text);
    });
  });

  for (const zone of ZONES) {
    test(`what JavaScript and Temporal print is read back, in ${zone}`, async () => {
      const dates = fc.date({ min: new Date('1980-01-01'), max: new Date('2200-01-01'), noInvalidDate: true });
      await fc.assert(
        fc.property(dates, (date) =>
          inZone(zone, () => {
            for (const text of [date.toISOString(), date.toUTCString(), date.toString()]) {
              assert.equal(readDate(text), Date.parse(text), text);
            }
            const instant = date.toTemporalInstant().add({ nanoseconds: 999_999 });
            const zoned = instant.toZonedDateTimeISO(zone);
            for (const time of [instant, zoned, zoned.withTimeZone('+01:00'), zoned.withCalendar('japanese')]) {
              const text = time.toString();
              assert.deepEqual([readDate(text), readExactDate(text)], [+date, +date], text);
            }
          }),
        ),
      );
    });
  }

  test('a named zone without an offset must have the time exactly once', () => {
    assert.equal(iso('2026-07-01T12:00[Europe/Paris]'), '2026-07-01T10:00:00.000Z');
    for (const text of ['2026-03-29T02:30[Europe/Paris]', '2026-10-25T02:30[Europe/Paris]', '2026-07-01T12:00[Mill]']) {
      assert.throws(() => readDate(text), refusal('exactly once'), text);
    }
  });

  test('an ISO date alone is UTC, and anything else needs a zone where local time is not UTC', () => {
    inZone('Europe/London', () => {
      assert.equal(iso('2026-07-01'), '2026-07-01T00:00:00.000Z');
      for (const text of ['2026-07-01T10:00', '2026-12-01T10:00', '2026/07/01'])
        assert.throws(() => readDate(text), refusal('add Z'), text);
    });
    inZone('UTC', () => assert.equal(iso('2026-12-01T10:00'), '2026-12-01T10:00:00.000Z'));
  });

  test('digits that could be seconds or a date are refused, and every time has a text that is not', () => {
    assert.throws(() => readTime('1798114164'), refusal('1970-01-21T', 'use milliseconds'));
    for (const text of ['20260131', '@202601310000', '20260131000000']) {
      assert.throws(() => readTime(text), refusal('write @2026-01-31T00:00:00Z'), text);
    }
    for (const timestamp of [-1, 0, 1, 20_260_131, 202_601_310_000, 1_798_114_164_000, 20_260_131_000_000, 2 ** 53]) {
      assert.deepEqual(readTime(timeText(timestamp)), { timestamp });
    }
  });

  test('forms with one reading that Date.parse lacks or misreads are read correctly', () => {
    inZone('Asia/Kolkata', () => {
      for (const text of [
        '20261231T100000Z',
        '2026-12-31T11:00:00,000000000+01:00',
        '31.12.2026 10:00 UTC',
        '31/Dec/2026:10:00:00 +0000',
        'Dec 31 2026 10:00 (UTC)',
      ]) {
        assert.equal(iso(text), '2026-12-31T10:00:00.000Z', text);
      }
    });
  });

  test('a day with several readings is refused', () => {
    for (const day of '12/01/2026|12-1-2026|01.12.2026|1 Dec 26|Dec 1, 26|99/05/04|12/31/26|31.12.26'.split('|')) {
      assert.throws(() => readDate(`${day} 10:00 GMT`), refusal('several readings', 'ISO 8601'), day);
    }
  });

  test('what Date.parse would only guess at is refused, with the advice to write ISO 8601', () => {
    inZone('Europe/London', () => {
      for (const text of [
        'Mon, 01 Dec 2026 10:00:00 GMT',
        'mar 1 dec 2026',
        'Di 01.12.2026',
        'CET Dec 1 2026',
        'on or after 2026-12-01 10:00',
        'Jul 1 2026 10:00 (BST)',
        '1 Decembar 2026',
        '99/Mar/30',
        '"2026-12-01"',
        'Dec 1 2026 10:',
        'since Dec 1 2001',
        'until Dec 31 9999',
        'since Jan 31 2026 23:30 -1200',
        'since Feb 29 2028 00:30 +1400',
        'since Feb 1 30 10:31',
      ]) {
        assert.throws(() => readDate(text), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'ISO 8601'), text);
      }
    });
  });

  test('an offset overrules the name of a zone behind it', () => {
    assert.equal(iso('2026-12-01 10:00:05.5 +0800 CST'), '2026-12-01T02:00:05.500Z');
    for (const text of [
      '2026-12-01 10:00 +08:00 CST',
      'Tue Dec 1 10:00:00 +0800 CST 2026',
      'Dec 1 2026 10:00 GMT+0800 HKT',
    ])
      assert.equal(iso(text), '2026-12-01T02:00:00.000Z', text);
  });

  for (const [reason, ...texts] of [
    ['no year', 'Dec 1 10:00', '1 December', '12/31', 'Jan 1 00:00 +1400', 'Dec 31 23:59 -1200'],
    ['four digits', '31/12/26', '26-12-01'],
    ['no such date', '2026-02-30', '2026-02-29T10:00Z', 'Apr 31 2026', '2026-13-01', '13/13/2026', '2026-12-00'],
    ['no such date', 'Feb 30 2026 10:00 +0800 CST', '30.02.2026', 'Feb 29 2026 00:30 +1400'],
    ['a time such as', '-3600', 'now-3600', 'now-86400'],
    ['no such time', '2026-12-01 25:00', '2026-12-01T24:01', '2026-12-01T10:60', 'Dec 1 2026 13:00 PM'],
    ['2026-12-31 is a Thursday', 'Mon 20261231'],
    ['give its offset', 'Tue Dec  1 10:00:00 CET 2026', '2026-12-01 10:00 IST', '1 Dec 2026 10:00 CST'],
    ['contradicts', '20261201T1000+01 EST'],
    ['no such offset', '2026-12-01T10:00+25:00', '2026-12-01T10:00+01:60'],
    ['out of range', '+275760-09-13T00:00:01Z'],
    ['a time such as', '', 'foo 1', '2026-12-01 x', '2026-12-01T10:00Z 5', '-1', '1.5'],
    ['a time such as', '10:00', '1201 10:00', '2026-12-01-10:00', '2026-12 -03', '1'.repeat(9_999)],
  ] as const) {
    test(`refused, with "${reason}": ${texts[1] ?? texts[0]}`, () => {
      for (const text of texts) assert.throws(() => readDate(text), refusal(reason, '@2026-'), text);
    });
  }
});
