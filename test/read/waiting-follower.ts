import type { TestContext } from 'node:test';
import { Follower } from '../../src/read/followers.ts';

/** Resolves once a reader has gone to sleep at the end of a stream. Call it before it can get there. */
export function followerWaits(t: TestContext): Promise<void> {
  const asleep = new Set<Follower>();
  const sleep = Reflect.get(Follower.prototype, 'sleep');
  return new Promise((resolve) => {
    const spy = t.mock.method(Follower.prototype, 'sleep', async function (this: Follower) {
      asleep.add(this);
      // A follower that was woken since it last looked returns within this turn.
      setImmediate(() => {
        if (asleep.size === 0) return;
        asleep.clear();
        spy.mock.restore();
        resolve();
      });
      await sleep.call(this);
      asleep.delete(this);
    });
  });
}
