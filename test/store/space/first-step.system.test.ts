/** A full disk has a first step, whatever shares a segment. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import type { OpenOptions, Store } from '../../../src/index.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { SmallDisk } from '../../support/small-disk.ts';
import { collect } from '../../support/test-store.ts';

const RESERVE = '/store/RESERVE';
const OBJECTS = '/store/objects';
const values = (count: number): Buffer[] => Array.from({ length: count }, () => randomBytes(10_000));

class Machine extends SmallDisk {
  async life(work: (store: Store) => Promise<unknown>, options: Partial<OpenOptions> = {}): Promise<void> {
    const wal = { slots: 2, slotBytes: 8 * MIB };
    const store = await openIn(this.environment(), { dir: '/store', wal, compaction: false, ...options });
    await work(store).finally(() => store.close());
  }
}

/** The merges that follow the freeing jobs may not fit. */
function compact(store: Store): Promise<unknown> {
  return store
    .compact()
    .catch((error: unknown) => assert.equal((error as { code: string }).code, 'ERR_MILLRACE_DISK_FULL'));
}

async function writeShared(store: Store, segments = 2): Promise<void> {
  for (let segment = 0; segment < segments; segment += 1) {
    await (await store.stream('logs')).appendMany(values(220));
    await (await store.stream('orders')).appendMany(values(180));
    await store.flush();
  }
}

async function keyed(keyOf: (segment: number, index: number) => number, beside = 0): Promise<Machine> {
  const machine = new Machine(64 * MIB);
  await machine.life(async (store) => {
    const state = await store.stream('state', { cleanup: 'compact' });
    for (let segment = 0; segment < 8; segment += 1) {
      await state.appendMany(values(40).map((value, index) => ({ value, key: `${keyOf(segment, index)}` })));
      if (beside > 0) await (await store.stream('plain')).appendMany(values(beside));
      await store.flush();
    }
  });
  machine.fill();
  return machine;
}

const stateRecords = async (store: Store): Promise<number> =>
  (await collect((await store.stream('state')).read())).length;

for (const freeBytes of [0, MIB]) {
  test(`deleting just over half of every segment frees space, with ${freeBytes} bytes free`, async () => {
    const machine = new Machine(64 * MIB);
    await machine.life(writeShared);
    assert.equal(machine.usedBytes(RESERVE), 3 * MIB);
    machine.fill();
    machine.capacity += freeBytes;
    await machine.life((store) => store.deleteStream('logs'));
    assert.ok(machine.freeBytes() > freeBytes + 2 * MIB);
    await machine.life(async (store) => {
      assert.equal((await collect((await store.stream('orders')).read())).length, 360);
      assert.deepEqual((await store.verify()).problems, []);
      await store.deleteStream('orders');
    });
    assert.equal(machine.usedBytes(RESERVE), MIB);
  });
}

test('a segment of tiny runs is rewritten in steps, although less than half of it is dead', async () => {
  const machine = new Machine(64 * MIB);
  await machine.life(async (store) => {
    const streams = await Promise.all(Array.from({ length: 9_000 }, (_, index) => store.stream(`s${index}`)));
    await Promise.all(streams.map((stream) => stream.append(randomBytes(20))));
    await (await store.stream('logs')).appendMany(values(150));
  });
  machine.fill();
  const before = machine.usedBytes(OBJECTS);
  await machine.life((store) => store.deleteStream('logs').then(() => compact(store)));
  assert.ok(machine.usedBytes(OBJECTS) > before / 2);
  assert.ok(machine.freeBytes() > MIB);
});

test('keys that repeat only across segments are compacted, unless compaction is off', async () => {
  const machine = await keyed((_, index) => index);
  await machine.life(() => Promise.resolve());
  await machine.life(async (store) => assert.equal(await stateRecords(store), 320));
  await machine.life(() => Promise.resolve(), { compaction: {} });
  await machine.life(async (store) => assert.equal(await stateRecords(store), 40));
});

test('compact() counts the jobs that free space', async () => {
  const machine = await keyed((_, index) => index);
  await machine.life(async (store) => assert.equal((await store.compact()).recordsDropped, 280));
});

test('keys are compacted segment by segment when the other streams do not fit at once', async () => {
  const machine = await keyed(() => 0, 30);
  await machine.life(compact);
  assert.ok(machine.freeBytes() > MIB / 2);
});

test('keys whose result does not fit cost no write, and are read only once', async () => {
  const machine = await keyed((segment, index) => (segment % 4) * 40 + index);
  await machine.life(async (store) => {
    const { onCall } = machine.disk;
    const calls: string[] = [];
    machine.disk.onCall = (call) => {
      if (/objects|manifest/.test(call.path)) calls.push(call.operation);
      return onCall?.(call);
    };
    await compact(store);
    assert.deepEqual([calls.includes('read'), calls.includes('write')], [true, false]);
    calls.length = 0;
    await compact(store);
    assert.equal(calls.includes('read'), false);
    assert.equal(machine.usedBytes(RESERVE), MIB);
    await (await store.stream('state')).trim(320);
  });
  assert.equal(machine.usedBytes(OBJECTS), 0);
});

test('on a roomy disk the reserve grows only in housekeeping, to an eighth of the store', async () => {
  const machine = new Machine(4096 * MIB);
  await machine.life(async (store) => {
    await writeShared(store, 5);
    assert.equal(machine.usedBytes(RESERVE), MIB);
  });
  assert.equal(machine.usedBytes(RESERVE), 2 * MIB);
});

test('a store with a small reserve keeps the room for its next flushes', async () => {
  const machine = new Machine(64 * MIB);
  await machine.life(writeShared);
  machine.disk.put(RESERVE, new Uint8Array(MIB));
  machine.capacity = machine.usedBytes('/') + 7 * MIB;
  await machine.life(() => Promise.resolve());
  assert.equal(machine.usedBytes(RESERVE), MIB);
});

test('the reserve grows on a small disk, and growReserve false undoes it', async () => {
  const machine = new Machine(64 * MIB);
  const after = async (options: Partial<OpenOptions>): Promise<number> => {
    await machine.life(writeShared, options);
    return machine.usedBytes(RESERVE) / MIB;
  };
  assert.deepEqual(
    [await after({ growReserve: true }), await after({ growReserve: false }), await after({})],
    [3, 1, 3],
  );
});
