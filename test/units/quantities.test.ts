import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import * as fc from 'fast-check';
import { parseBytes, parsePositiveSeconds, parseSeconds } from '../../src/products/cli/arguments.ts';
import { bytes, duration, size } from '../../src/products/command/text.ts';
import { readDuration, readSize, readSizeLimit } from '../../src/units/quantities.ts';
import { coded } from '../support/test-store.ts';

const HOUR = 3_600_000;
const DAY: number = 24 * HOUR;

function refuses(read: (text: string) => number, fix: RegExp, ...texts: string[]): void {
  for (const text of texts) assert.throws(() => read(text), coded('ERR_MILLRACE_INVALID_ARGUMENT', fix), text);
}

suite('sizes and durations', () => {
  test('a size may have a space, a fraction and any case', () => {
    for (const [value, ...texts] of [
      [1e9, '1 GB', '1gb', '1Gb', ' 1GB ', '1\u00a0GB', '1 gigabyte', '1000000000', '0.001TB'],
      [1.5e9, '1.5GB', '1500 MB'],
      [10 * 2 ** 20, '10 MiB', '10mib', '10Mi', '10 mebibytes'],
      [500, '.5KB', '500 B', '500 bytes', '0500'],
      [4_100_000, '4.1MB'],
      [1_126, '1.1KiB'],
      [2 ** 50, '1PiB'],
    ] as const) {
      for (const text of texts) assert.equal(readSize(text), value, text);
    }
  });

  test('a duration may also have several parts', () => {
    for (const [value, ...texts] of [
      [7 * DAY, '7D', '7 days', '1w', '1 Week', '604800000ms', '168h'],
      [1.5 * HOUR, '1.5h', '90 min', '90m', '1h30m', '1H30M', '1 hour 30 minutes', '5400 sec'],
      [1_005, '1.005s', '1s5ms', '1005MS'],
    ] as const) {
      for (const text of texts) assert.equal(readDuration(text), value, text);
    }
  });

  test('what has two readings is refused with the fix', () => {
    refuses(readSize, /use a point/, '1,5GB', '1,000');
    refuses(readSize, /1GB for powers of 1000, or 1GiB/, '1G', '1 g');
    refuses(readDuration, /1m for minutes/, '1M', '2d1M');
    refuses(readDuration, /use days/, '1mo', '6 months', '1y');
  });

  test('what is none, or out of range, is refused with the accepted form', () => {
    const neither = [
      '',
      ' ',
      '0',
      '-1',
      '1.5',
      '1e3',
      '0x10',
      '1 000',
      '1.',
      '1.2.3s',
      '9'.repeat(16),
      '1'.repeat(999),
    ];
    refuses(readSize, /such as 10GiB/, ...neither, 'GB', '0GB', '0.5B', '1GB5MB', '1Gbit', '7d', '9999TiB');
    refuses(readDuration, /such as 7d/, ...neither, 'd', '0d', '0.5ms', '1h30', '30m1h', '1h1h', '1GB', '7d!');
  });

  test('what the command line prints is accepted back', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 9_999 }), fc.constantFrom(1, 1e3, 2 ** 20, 6e4, DAY, 8e11), (a, b) => {
        const value = a * b;
        assert.deepEqual([parseBytes(size(value)), readDuration(duration(value))], [value, value]);
        assert.ok(Math.abs(parseBytes(bytes(value)) / value - 1) <= 0.051);
      }),
    );
  });

  test('an option in seconds keeps its bare numbers, and takes units', () => {
    assert.deepEqual(['30', '0', '0s', '2m', '1.5 min'].map(parseSeconds), [30, 0, 0, 120, 90]);
    for (const text of ['1.5', '500ms', '', ' 30', '0']) assert.throws(() => parsePositiveSeconds(text), /second/);
  });

  test('a duration needs its unit unless it is 0, and so does a small retention limit', () => {
    refuses(readDuration, /with the unit ms, s, m, h, d or w/, '30', '604800000');
    assert.equal(readDuration('0', 0), 0);
    refuses(readSizeLimit, /write the unit, as in 10\d*B, 10\d*MB/, '10', '10240');
    assert.deepEqual(['10B', '1000000'].map(readSizeLimit), [10, 1e6]);
  });
});
