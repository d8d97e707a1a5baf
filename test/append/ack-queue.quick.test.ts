import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { AckQueue } from '../../src/append/ack-queue.ts';

/** Adds an append in one of the two ways. */
function enqueue(queue: AckQueue, offset: number, hasPromise: boolean): Promise<number> {
  if (!hasPromise) return queue.add(offset);
  return new Promise((resolve, reject) => {
    queue.push(resolve, reject, offset);
  });
}

describe('the queue of acknowledgements', () => {
  it('settles what the durable blocks carry, in order, and nothing behind', async () => {
    const queue = new AckQueue(0, 0);
    const settled: number[] = [];
    for (const block of [1, 2, 3]) {
      for (const entry of [0, 1]) void queue.add(block * 10 + entry).then((offset) => settled.push(offset));
      queue.publish(block, block * 1000);
    }
    assert.equal(queue.settle(0), undefined);
    assert.equal(queue.settle(2), 2000);
    await turn();
    assert.deepEqual(settled, [10, 11, 20, 21]);
    assert.equal(queue.hasPendingBlocks, true);
    assert.equal(queue.settle(2), undefined);
    assert.equal(queue.settle(3), 3000);
    await turn();
    assert.deepEqual(settled, [10, 11, 20, 21, 30, 31]);
    assert.equal(queue.hasPendingBlocks, false);
  });

  it('leaves entries of the open block waiting', async () => {
    const queue = new AckQueue(0, 0);
    const settled: number[] = [];
    void queue.add(1).then((offset) => settled.push(offset));
    queue.publish(1, 100);
    const open = queue.add(2).then((offset) => settled.push(offset));
    assert.equal(queue.settle(1), 100);
    await turn();
    assert.deepEqual(settled, [1]);
    queue.publish(2, 200);
    assert.equal(queue.settle(2), 200);
    await open;
    assert.deepEqual(settled, [1, 2]);
  });

  it('says how far the log is durable also for blocks that nobody waits for', () => {
    const queue = new AckQueue(0, 0);
    queue.publish(1, 100);
    queue.publish(2, 200);
    assert.equal(queue.settle(1), 100);
    assert.equal(queue.settle(2), 200);
  });

  it('asserts that blocks are published in order', () => {
    const queue = new AckQueue(7, 100);
    for (const nextBlock of [7, 9]) assert.throws(() => queue.publish(nextBlock, 200), /one after the other/);
    assert.throws(() => queue.publish(8, 99), /never goes back/);
    queue.publish(8, 200);
    assert.throws(() => queue.publish(8, 300), /one after the other/);
    assert.throws(() => queue.publish(9, 199), /never goes back/);
  });

  it('acknowledges nothing on the word of a durable count that passes what is published, or goes back', async () => {
    const queue = new AckQueue(7, 100);
    const settled: number[] = [];
    for (const nextBlock of [8, 9]) {
      void queue.add(nextBlock).then((offset) => settled.push(offset));
      queue.publish(nextBlock, 100 * nextBlock);
    }
    queue.settle(8);
    assert.throws(() => queue.settle(10), /only published blocks/);
    assert.throws(() => queue.settle(7), /stays durable/);
    await turn();
    assert.deepEqual(settled, [8]);
  });

  for (const hasPromise of [false, true]) {
    it(`rejects all but what was just settled, ${hasPromise ? 'given' : 'making'} the promises`, async () => {
      const queue = new AckQueue(0, 0);
      const appends = [0, 1, 2].map((offset) => {
        const append = enqueue(queue, offset, hasPromise);
        if (offset < 2) queue.publish(offset + 1, offset);
        return append.catch((error: unknown) => error);
      });
      queue.settle(1);
      queue.rejectAll('why');
      assert.deepEqual(await Promise.all(appends), [0, 'why', 'why']);
      assert.equal(queue.settle(2), undefined);
    });
  }

  it('keeps log order however appends with and without a promise are mixed', async () => {
    const action = fc.oneof(
      fc.record({ do: fc.constantFrom('add' as const, 'push' as const), count: fc.oneof(fc.nat(3), fc.nat(300)) }),
      fc.record({ do: fc.constant('publish' as const), count: fc.constant(0) }),
      fc.record({ do: fc.constant('settle' as const), count: fc.nat(4) }),
    );
    await fc.assert(
      fc.property(fc.array(action, { minLength: 5, maxLength: 40, size: 'max' }), async (actions) => {
        const queue = new AckQueue(0, 0);
        const settled: number[] = [];
        const entriesThrough = [0];
        let pushed = 0;
        let durable = 0;
        for (const { do: what, count } of actions) {
          if (what === 'publish') {
            queue.publish(entriesThrough.length, entriesThrough.length);
            entriesThrough.push(pushed);
          } else if (what === 'settle') {
            const before = durable;
            durable = Math.min(entriesThrough.length - 1, durable + count);
            assert.equal(queue.settle(durable), durable === before ? undefined : durable);
          } else {
            for (let entry = 0; entry < count; entry += 1) {
              void enqueue(queue, pushed++, what === 'push').then((offset) => settled.push(offset));
            }
          }
          await turn();
          assert.equal(settled.length, entriesThrough[durable]);
          assert.equal(queue.hasPendingBlocks, durable < entriesThrough.length - 1);
        }
        assert.ok(settled.every((offset, index) => offset === index));
      }),
    );
  });
});
