import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../src/limits/limits.ts';
import { openStore } from '../support/test-store.ts';

test('waiting records keep their bytes across chunks, in oversized chunks and in reused ones', async (t) => {
  const store = await openStore(t, { wal: { slots: 2, slotBytes: 2 * MIB } });
  const stream = await store.stream('s');
  const sizes = [0, 1, 700_001, MIB - 12, 255, 1.5 * MIB, 400_002, 3];
  const valueAt = (offset: number) => Buffer.alloc(sizes[offset % sizes.length]!, `${offset},`);
  const appends = [];
  let [next, mostQueued] = [0, 0];
  for (let round = 0; round < 10; round += 1) {
    const values = sizes.map(() => valueAt(next++));
    appends.push(
      round % 2 === 0 ? stream.appendMany(values) : Promise.all(values.map((value) => stream.append(value))),
    );
    for (const value of values) value.fill('?');
    mostQueued = Math.max(mostQueued, store.stats().ring?.queuedBytes ?? 0);
    await appends.at(round === 5 ? -1 : -3);
  }
  await Promise.all(appends);
  assert.ok(mostQueued > 4 * MIB);
  for await (const { offset, value } of stream.read()) assert.ok(value?.equals(valueAt(offset)), `offset ${offset}`);
  assert.equal((await stream.info()).records, next);
});
