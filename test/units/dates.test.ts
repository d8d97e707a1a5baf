import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import * as fc from 'fast-check';
import { readDate } from '../../src/units/dates.ts';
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

suite('dates', () => {
  for (const zone of ZONES) {
    test(`unambiguous forms mean what they mean to Date.parse, in ${zone}`, async () => {
      const dates = fc.date({ min: new Date('1950-01-01'), max: new Date('2200-01-01'), noInvalidDate: true });
      const same = (texts: string[]) =>
        inZone(zone, () => {
          for (const text of texts) assert.equal(readDate(text), Date.parse(text), text);
        });
      same(UNAMBIGUOUS.trim().split(/ \| |\n +/));
      await fc.assert(
        fc.property(dates, (date) =>
          same([date.toISOString(), date.toUTCString(), date.toString(), date.toDateString()]),
        ),
      );
    });
  }

  test('an ISO date alone is UTC, and everything else without a zone is local time', () => {
    inZone('Europe/Berlin', () => {
      assert.equal(iso('2026-12-01'), '2026-12-01T00:00:00.000Z');
      for (const text of ['2026-12-01T00:00', '2026/12/01']) assert.equal(iso(text), '2026-11-30T23:00:00.000Z');
      // Clocks skip the first of these times and repeat the second.
      assert.equal(iso('2026-03-29T02:30'), '2026-03-29T01:30:00.000Z');
      assert.equal(iso('2026-10-25T02:30'), '2026-10-25T00:30:00.000Z');
    });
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

  test('a day with several readings means what it means to Date.parse, and the reading is named', () => {
    const readings = (text: string): string[] => {
      const named: string[] = [];
      assert.equal(
        readDate(text, (reading) => named.push(reading)),
        Date.parse(text),
        text,
      );
      return named;
    };
    inZone('America/New_York', () => {
      const days = '12/01/2026|12-1-2026|12 01 2026|Tue 12/1/26|1 Dec 26|01-Dec-26|Dec 1, 26';
      for (const text of days.split('|').flatMap((day) => [day, `${day} 10:00:05 PM`, `${day} 10:00 GMT`])) {
        assert.deepEqual(readings(text), ['1 December 2026: write the day as 2026-12-01 to be sure'], text);
      }
      assert.match(readings('99/05/04').join(), /^4 May 1999/);
      assert.match(readings('12/31/26').join(), /^31 December 2026/);
      for (const text of UNAMBIGUOUS.trim().split(/ \| |\n +/)) assert.deepEqual(readings(text), [], text);
    });
  });

  test('dots put the day first, and the reading is named', () => {
    inZone('UTC', () => {
      for (const text of ['01.12.2026', '1. 12. 2026', '01.12.26', '1.12.2026 00:00']) {
        const named: string[] = [];
        const timestamp = readDate(text, (reading) => named.push(reading));
        assert.equal(timestamp, Date.UTC(2026, 11, 1), text);
        assert.match(named.join(), /2026-12-01/, text);
      }
      assert.equal(iso('31.12.26'), '2026-12-31T00:00:00.000Z');
      assert.equal(iso('12.31.26'), '2026-12-31T00:00:00.000Z');
    });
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
    ['give its offset', 'Tue Dec  1 10:00:00 CET 2026', '2026-12-01 10:00 IST'],
    ['contradicts', '20261201T1000+01 EST'],
    ['no such offset', '2026-12-01T10:00+25:00', '2026-12-01T10:00+01:60'],
    ['out of range', '+275760-09-13T00:00:01Z'],
    ['a time such as', '', 'foo 1', '2026-12-01 x', '2026-12-01T10:00Z 5', '-1', '1.5'],
    ['a time such as', '10:00', '1201 10:00', '2026-12-01-10:00', '2026-12 -03', '1'.repeat(9_999)],
  ] as const) {
    test(`refused, with "${reason}": ${texts[1] ?? texts[0]}`, () => {
      const refusal = coded('ERR_MILLRACE_INVALID_ARGUMENT', reason, '@2026-');
      for (const text of texts) assert.throws(() => readDate(text), refusal, text);
    });
  }
});
