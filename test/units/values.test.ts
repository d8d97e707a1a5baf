import assert from 'node:assert/strict';
import { test } from 'node:test';

import { toBytes, toMilliseconds, toPath, toTimestamp } from '../../src/units/values.ts';

const refused = (message: RegExp) => ({ code: 'ERR_MILLRACE_INVALID_ARGUMENT', message });

test('a time is a number, a Date or an exact time of Temporal', () => {
  const instant = Temporal.Instant.fromEpochMilliseconds(1_234);
  for (const time of [1_234, new Date(1_234), instant, instant.toZonedDateTimeISO('Asia/Tokyo')]) {
    assert.equal(toTimestamp(time), 1_234);
  }
  const day = Temporal.PlainDate.from('2026-01-31');
  assert.equal(toTimestamp(day), day);
});

test('a duration has a unit and a fixed length', () => {
  assert.equal(toMilliseconds('maxAge', '1h30m'), 5_400_000);
  assert.equal(toMilliseconds('maxAge', '0s'), 0);
  assert.equal(toMilliseconds('maxAge', Temporal.Duration.from({ weeks: 1, days: 1, nanoseconds: 1 })), 691_200_000);
  assert.equal(toMilliseconds('maxAge', Infinity), Infinity);
  assert.throws(() => toMilliseconds('maxAge', '30'), refused(/option maxAge cannot be "30": .* write the unit/));
  for (const length of ['1 month', Temporal.Duration.from({ months: 1 }), Temporal.Duration.from({ years: 1 })]) {
    assert.throws(() => toMilliseconds('maxAge', length), refused(/maxAge .* vary in length/));
  }
});

test('a size has a unit', () => {
  assert.equal(toBytes('maxBytes', '1GiB'), 2 ** 30);
  assert.throws(() => toBytes('maxBytes', '500'), refused(/write the unit/));
  assert.throws(() => toBytes('maxBytes', '1G'), refused(/ambiguous/));
});

test('a file URL is its path, and another URL stays text', () => {
  assert.equal(toPath('dir', new URL('file:///a%20b/c')), '/a b/c');
  assert.equal(toPath('dir', 'file:///a%20b/c'), '/a b/c');
  assert.equal(toPath('dir', new URL('s3://bucket/a')), 's3://bucket/a');
  assert.throws(() => toPath('dir', 'file://host/a'), refused(/dir is no URL of a local file/));
});
