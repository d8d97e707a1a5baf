import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MIB } from '../../src/limits/limits.ts';
import { BoundedAppender } from '../../src/products/lines/bounded-appender.ts';
import { stagedOf } from '../support/staged-records.ts';

test('under a budget, appenders share the bytes in flight, and a stuck one stops no other', async () => {
  const answers: ((offset: number) => void)[] = [];
  const target = {
    inputBytes: 8 * MIB,
    appendOrThrow: () => new Promise<number>((resolve) => void answers.push(resolve)),
  };
  const [first, second] = [new BoundedAppender(target), new BoundedAppender(target)];
  const hasRoom = (): Promise<boolean> => Promise.race([second.room().then(() => true), nextTurn(false)]);
  first.append(stagedOf([Buffer.alloc(9 * MIB)]));
  second.append(stagedOf([Buffer.alloc(MIB)]));
  assert.equal(await hasRoom(), false);
  answers[1]!(1);
  assert.equal(await hasRoom(), true);
  answers[0]!(0);
  await first.finish();
  second.append(stagedOf([Buffer.alloc(7 * MIB)]));
  assert.equal(await hasRoom(), true);
});
