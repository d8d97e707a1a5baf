import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CommitDurability } from '../../src/append/commit-durability.ts';
import { Lane } from '../../src/append/lane.ts';
import { ManualClock } from '../../src/base/clock.ts';
import { HELD_STREAMS_MAX, MIB } from '../../src/limits/limits.ts';
import { allocateDoorbell, Doorbell } from '../../src/ring/doorbell.ts';
import { ringBytes } from '../../src/ring/geometry.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { newStream } from '../support/stream-state.ts';

test('a slot generation ends with the tick in which it has very many streams, although its slot has room', async () => {
  const geometry = { slots: 2, slotBytes: 16 * MIB };
  let sealed = 0;
  const lane = new Lane(
    {
      role: 'simulated',
      ring: new SharedArrayBuffer(ringBytes(geometry, false)),
      geometry,
      identity: { lane: 0, storeId: new Uint8Array(16) },
      start: { slotSequence: 0, blockSequence: 0 },
      released: -1,
      doorbell: new Doorbell(allocateDoorbell()),
      clock: new ManualClock(),
      timers: new SimulatedTime(),
      policy: { interval: 'auto', isSizeAuto: true },
      maxRecordBytes: MIB,
      maxQueuedBytes: MIB,
      durability: (observer) => new CommitDurability(observer),
    },
    { sealed: () => void (sealed += 1), durable: () => undefined, pending: () => undefined },
  );
  let streamId = 0;
  const sealedAfter = async (streams: number): Promise<number> => {
    while (streamId < streams) void lane.append(newStream((streamId += 1)), 'a', null, undefined);
    await nextTurn();
    return sealed;
  };
  assert.equal(await sealedAfter(HELD_STREAMS_MAX), 0);
  assert.equal(await sealedAfter(HELD_STREAMS_MAX + 1), 1);
});
