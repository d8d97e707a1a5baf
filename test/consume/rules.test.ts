/** The pure rules for copying and saving, reason by reason. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { copyReason } from '../../src/products/consume/copy-rule.ts';
import { saveReason } from '../../src/products/consume/save-rule.ts';
import { WorkTime } from '../../src/products/consume/work-time.ts';

test('a record is copied for each of its reasons, and for no other', () => {
  const record = { attempts: 0, heldUpSince: 4_001, isRunning: true, precedesWrite: false };
  const situation = { now: 5_000, holdsUpKey: false, spareSummaryBytes: 0, seeksCulprit: false };
  for (const [change, reason] of [
    [{}, undefined],
    [{ attempts: 1 }, 'failed'],
    [{ heldUpSince: 4_000 }, 'slow'],
    [{ holdsUpKey: true }, 'room'],
    [{ spareSummaryBytes: -1 }, 'room'],
    [{ seeksCulprit: true }, 'suspect'],
    [{ seeksCulprit: true, isRunning: false }, undefined],
    [{ precedesWrite: true }, 'passed'],
  ] as const)
    assert.equal(copyReason({ ...record, ...change }, { ...situation, ...change }), reason, JSON.stringify(change));
});

test('a save is due for each of its reasons, and only at their moments', () => {
  const counts = { untilSlow: 1, stalls: 0, attempts: 15, attemptsMax: 16, letterBytes: 2 ** 23 - 1 };
  const facts = { ...counts, hasChanged: false, isStartUnsaved: false, isSuspect: false };
  for (const [moment, change, reason] of [
    ['timer', {}, undefined],
    ['timer', { hasChanged: true }, 'change'],
    ['timer', { untilSlow: 0 }, 'slow'],
    ['timer', { isStartUnsaved: true }, undefined],
    ['work', { hasChanged: true }, undefined],
    ['work', { isStartUnsaved: true }, 'start'],
    ['work', { stalls: 1 }, 'stall'],
    ['work', { attempts: 16 }, 'attempts'],
    ['work', { attemptsMax: 0 }, undefined],
    ['work', { letterBytes: 2 ** 23 }, 'letters'],
    ['attempt', {}, undefined],
    ['attempt', { attemptsMax: 0 }, 'culprit'],
    ['attempt', { isSuspect: true }, 'culprit'],
    ['alone', {}, 'culprit'],
    ['heldUp', {}, 'room'],
    ['stop', {}, 'stop'],
  ] as const)
    assert.equal(saveReason(moment, { ...facts, ...change }), reason, `${moment} ${JSON.stringify(change)}`);
});

test('work time passes once for attempts that overlap, and not between attempts', () => {
  const clock = new ManualClock();
  const time = new WorkTime(clock);
  const seen = (['begin', 'begin', 'end', 'end', 'begin'] as const).map((step) => {
    time[step]();
    clock.advance(10);
    return time.now();
  });
  assert.deepEqual(seen, [10, 20, 30, 30, 40]);
});
