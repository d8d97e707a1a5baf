/** The pure rules for copying, saving and starting, reason by reason. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { copyReason } from '../../src/products/consume/copy-rule.ts';
import { saveReason } from '../../src/products/consume/save-rule.ts';
import { type Restart, startAtFirst, type StartFacts } from '../../src/products/consume/start-rule.ts';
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

test('a consumer without a stored offset starts at the first record, and keeps what its case allows', () => {
  const finished: Restart['finished'] = [[12, 14]];
  const facts: StartFacts = { first: 0, epoch: 1, saved: { offset: 9, epoch: 1 }, finished, wasMoved: false };
  const never = { offset: -1, epoch: 1 };
  assert.equal(startAtFirst({ ...facts, saved: never }), undefined);
  assert.equal(startAtFirst({ ...facts, saved: never, epoch: 2, wasMoved: true }), undefined);
  // The columns: the case, its facts, whether finished records stay so, the missed places, the last waiting place.
  const cases: [string, Partial<StartFacts>, boolean, string, number][] = [
    ['deleted', {}, false, '', -1],
    ['deleted after a trim behind it', { first: 5 }, false, '', -1],
    ['deleted after a trim up to it', { first: 10 }, false, '', -1],
    ['overtaken by one record', { first: 11 }, true, '10-11', 10],
    ['overtaken beyond finished records', { first: 20 }, true, '10-12 14-20', 19],
    ['overtaken before it was first stored', { first: 20, saved: never }, true, '0-12 14-20', 19],
    ['moved, and then deleted', { wasMoved: true }, false, '', -1],
    ['moved back, and then overtaken', { first: 5, wasMoved: true }, false, '0-5', 4],
    ['moved, and then overtaken beyond the last save', { first: 20, wasMoved: true }, false, '0-20', 19],
    ['truncated with all records', { epoch: 2 }, false, '', -1],
    ['truncated, and then overtaken', { epoch: 2, first: 5 }, false, '0-5', -1],
    ['truncated, and then overtaken beyond the last save', { epoch: 2, first: 20 }, true, '0-12 14-20', -1],
    ['truncated, moved and overtaken', { epoch: 2, first: 20, wasMoved: true }, false, '0-20', -1],
    ['overtaken, with a save that has no epoch', { first: 20, saved: { offset: 9 } }, true, '0-12 14-20', 19],
    ['the same, never truncated', { epoch: 0, first: 20, saved: { offset: 9 } }, true, '10-12 14-20', 19],
  ];
  for (const [name, change, staysFinished, missed, lastWaiting] of cases) {
    const restart = startAtFirst({ ...facts, ...change });
    assert.deepEqual(
      { ...restart, missed: restart?.missed.map((span) => span.join('-')).join(' ') },
      { offset: (change.first ?? 0) - 1, finished: staysFinished ? finished : [], missed, lastWaiting },
      name,
    );
  }
});
