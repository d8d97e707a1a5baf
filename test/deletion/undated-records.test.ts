import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedDisk } from '../../src/testing/index.ts';
import { openOver } from '../coordinator/fixture.ts';
import { texts } from '../support/test-store.ts';
import { DAY, HOUR, YEAR } from './history.ts';
import { Machine } from './machine.ts';

test('a future record expires despite daily rewrites that save no date marker', async (t) => {
  const machine = new Machine(async (clock) => {
    const coordinator = await openOver(new SimulatedDisk({ directories: ['/store'] }), { clock, times: {} });
    return Object.assign(coordinator, { hasRoomForDates: async () => false });
  });
  t.after(() => machine.kill());
  const store = await machine.open({
    wal: false,
    compaction: { maxAge: DAY },
    diskless: { slots: 2, slotBytes: 64 * 1024 },
  });
  const stream = await machine.finish(store.stream('s', { ifNew: { retention: { maxAge: 3 * DAY } } }));
  const timestamp = machine.now + YEAR;
  await machine.finish(
    stream.appendMany([
      { value: 'ahead', timestamp },
      { value: 'late', timestamp: machine.now - YEAR },
    ]),
  );
  const keys = new Set<string>();
  const left: number[] = [];
  for (let day = 0; day <= 3; day += 1) {
    await machine.finish(store.compact());
    for (const { key } of await machine.finish(store.objects())) keys.add(key);
    left.push((await machine.finish(texts(stream.read()))).length);
    await machine.pass(DAY + HOUR);
  }
  assert.deepEqual(left, [2, 2, 2, 0]);
  assert.equal(keys.size, 3, 'the segment was rewritten every day');
});
