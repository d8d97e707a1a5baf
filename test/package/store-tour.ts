/** Uses each part of a store that schedules work or inspects errors. Runs under Jest and in plain processes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import type * as Millrace from '../../src/index.ts';

const SMALL_WAL = { slots: 2, slotBytes: 65_536 };

export async function tour({ open }: typeof Millrace, root: string, hasWal = true): Promise<void> {
  const options = { dir: join(root, 'store'), wal: hasWal && SMALL_WAL };
  const store = await open(options);
  const stream = await store.stream('s');
  const follower = stream.read({ from: 'first', follow: true })[Symbol.asyncIterator]();
  const followed = follower.next();
  assert.equal(await stream.append('first', { key: new Uint8Array(1) }), 0);
  assert.equal((await followed).done, false);
  await follower.return?.();

  const flushed = once(store, 'flush');
  // More than the ring holds, and than a reader takes in one turn of the event loop.
  await Promise.all(Array.from({ length: 150 }, () => stream.append(Buffer.alloc(10_000))));
  await stream.storeOffset('reader', 1, { durable: true });
  await store.flush();
  if (hasWal) await flushed;
  await store.compact();
  await stream.storeOffset('reader', 2);
  await store.close();

  const reopened = await open(options);
  const again = await reopened.stream('s');
  assert.equal(await again.queryOffset('reader'), 2);
  let count = 0;
  for await (const { offset } of again.read({ from: 'first' })) assert.equal(offset, count++);
  assert.equal(count, 151);
  await reopened.close();
}
