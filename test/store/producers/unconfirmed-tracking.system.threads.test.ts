/** A producer that falls silent at any of its messages and then dies, while offsets of its stream are stored. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MessageChannel } from 'node:worker_threads';
import { attachProducer } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { ProducerHandle } from '../../../src/store/producers/handle.ts';
import { THREADS_IF_LONG } from '../../support/single-thread.ts';
import { SMALL_WAL, StoreFolder } from '../../support/test-store.ts';

const LANE = { slots: 2, slotBytes: SMALL_WAL.slotBytes };

/** Passes on `count` messages of either side. `heard` is called before the store gets one of the producer's. */
function relay(handle: ProducerHandle, count: number, heard: (type: string | undefined) => void) {
  const { port1, port2 } = new MessageChannel();
  let resolve: () => void;
  const silent = new Promise<void>((settle) => (resolve = settle));
  let left = count;
  const passes = (): boolean => {
    left -= 1;
    if (left < 0) resolve();
    return left >= 0;
  };
  handle.port.on('message', (message) => passes() && port1.postMessage(message));
  port1.on('message', (message: { request?: { type: string } }) => {
    if (!passes()) return;
    heard(message.request?.type);
    handle.port.postMessage(message);
  });
  const closed = once(port2, 'close');
  const die = async (): Promise<void> => {
    port1.close();
    await closed;
    handle.port.close();
  };
  return { handle: new ProducerHandle(port2, handle.lane), silent, die };
}

/** Returns whether the producer came to its end. */
async function dieAfter(t: TestContext, way: 'release' | 'close', messages: number): Promise<boolean> {
  const folder = new StoreFolder(t, { ...THREADS_IF_LONG, makeWal: () => systemEnvironment.makeWal() });
  const store = await folder.open();
  const stream = await store.stream('s');
  await stream.appendMany(new Array<string>(100).fill('x'));
  const stored: Promise<void>[] = [];
  const storeNext = (): void => void stored.push(stream.storeOffset('c', stored.length, { durable: true }));
  const { handle, silent, die } = relay(await store.producer(LANE), messages, (type) => {
    if (type === 'stream' || type === 'publisher' || type === way) storeNext();
  });
  const producer = await attachProducer(handle);
  const work = async (): Promise<boolean> => {
    const held = await producer.stream('s');
    await held.publisher('p').append(7, 'published');
    await (way === 'release' ? held.release() : producer.close());
    return true;
  };
  const isDone = (await Promise.race([work().catch(() => false), silent])) === true;
  for (let turn = 0; turn < 5; turn += 1) await nextTurn();
  storeNext();
  await die();
  await Promise.all(stored);
  const lastId = await stream.publisher('p').lastPublishingId();
  await store.close();
  const reopened = await (await folder.open()).stream('s');
  assert.deepEqual(
    [await reopened.queryOffset('c'), await reopened.publisher('p').lastPublishingId()],
    [stored.length - 1, (await reopened.get(100)) === undefined ? undefined : 7],
    `after ${messages} messages`,
  );
  assert.equal(await reopened.publisher('p').lastPublishingId(), lastId);
  return isDone;
}

for (const way of ['release', 'close'] as const) {
  test(`the newest offset stays, wherever between grant and ${way} the producer dies`, async (t) => {
    let messages = 0;
    while (!(await dieAfter(t, way, messages))) messages += 1;
    assert.ok(messages > 10);
  });
}
