/** When a store deletes its garbage and what killed processes left half written. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { suite, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { open, type OpenOptions, type Store, type StreamOptions } from '../../../src/index.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { earlyGarbage } from '../../../src/deletion/garbage/garbage-plan.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { HOUR, World } from '../../compaction/world.ts';
import { SmallDisk } from '../../support/small-disk.ts';
import { SMALL_WAL, StoreFolder } from '../../support/test-store.ts';

class Machine extends SmallDisk {
  open(options: Partial<OpenOptions> = {}): Promise<Store> {
    return openIn(this.environment(), { dir: '/store', wal: SMALL_WAL, ...options });
  }

  get segments(): number {
    return this.disk.listSync('/store/objects/segments').length;
  }

  async pass(milliseconds: number): Promise<void> {
    for (let passed = 0; passed < milliseconds; passed += 100) {
      this.time.advance(100);
      for (let turn = 0; turn < 5; turn += 1) await nextTurn();
    }
  }
}

/** A store with one stream in one segment. */
async function oneSegment(stream: StreamOptions, options?: Partial<OpenOptions>): Promise<[Machine, Store]> {
  const machine = new Machine(Infinity);
  const store = await machine.open(options);
  await (await store.stream('s', { ifNew: stream })).append('secret');
  await store.flush();
  return [machine, store];
}

test('garbage beyond the allowance goes oldest first, but for the inputs of a job', () => {
  const garbage = [3, 1, 0, 2, 4].map((stateAt) => {
    return { key: `${stateAt}`, bytes: 10, stateAt, rewriteBy: undefined, jobId: stateAt === 1 ? 7 : undefined };
  });
  const early = (allowanceBytes: number): string[] =>
    earlyGarbage(garbage, { now: 5, allowanceBytes, deadline: Infinity, hurried: true }).map(({ key }) => key);
  assert.deepEqual([early(50), early(35), early(0)], [[], ['0', '2'], ['0', '1', '2', '3', '4']]);
});

test('garbage beyond 128 MiB waits for no timer', async () => {
  const machine = new Machine(Infinity);
  const store = await machine.open({ wal: { slots: 2, slotBytes: 9 * MIB } });
  const stream = await store.stream('s', { ifNew: { compression: 'none', retention: { maxBytes: 1 } } });
  for (let index = 0; index < 18; index += 1) await stream.append(new Uint8Array(8 * MIB));
  await store.flush();
  await machine.pass(100);
  assert.equal(machine.segments, 1 + 15);
  await store.close();
});

suite('garbage under a deletion deadline', () => {
  const deadline = { deletionDeadline: 2_000 };

  for (const way of ['trimmed', 'deleted', 'expired', 'trimmed after a restart'] as const) {
    test(`goes in the background, in time: ${way}`, async () => {
      const [machine, first] = await oneSegment({ ...deadline, retention: way === 'expired' ? { maxAge: 1 } : {} });
      const store = way === 'trimmed after a restart' ? await first.close().then(() => machine.open()) : first;
      if (way === 'deleted') await store.deleteStream('s');
      else if (way !== 'expired') await (await store.stream('s')).trim(1);
      await machine.pass(400);
      assert.equal(machine.segments, 1, 'readers get some grace');
      await machine.pass(1_100);
      assert.equal(machine.segments, 0);
      await store.close();
    });
  }

  for (const call of ['compact', 'close'] as const) {
    test(`is deleted by ${call} at once, unless a given grace fits; other garbage only by close`, async () => {
      const given = { compaction: { deleteGrace: 60_000 } };
      for (const [stream, options, left] of [
        [deadline, {}, 0],
        [{}, {}, call === 'close' ? 0 : 1],
        [deadline, given, 0],
        [{ deletionDeadline: HOUR }, given, 1],
      ] as const) {
        const [machine, store] = await oneSegment(stream, options);
        await store.compact();
        await store.deleteStream('s');
        await store[call]();
        assert.equal(machine.segments, left);
        await store.close();
      }
    });
  }

  test('goes in the background, in time, under a longer grace that the store remembers', async () => {
    const [machine, first] = await oneSegment({}, { compaction: { deleteGrace: HOUR } });
    await first.close();
    await using store = await machine.open();
    const stream = await store.stream('s');
    await stream.configure(deadline);
    await stream.trim(1);
    await machine.pass(1_500);
    assert.equal(machine.segments, 0);
  });

  for (const [removed, options] of [
    ['a replaced value', { cleanup: 'compact' }],
    ['an expired record', { retention: { maxAge: HOUR } }],
  ] as const) {
    for (const [day, waiting] of [
      [1.999, 1],
      [5, 0],
    ] as const) {
      test(`waits for a long grace only if that fits: ${removed}, found on day ${day}`, async () => {
        const machine = new Machine(Infinity);
        const first = await machine.open({ compaction: { deleteGrace: '8d' } });
        const stream = await first.stream('s', { ifNew: { ...options, compression: 'none', deletionDeadline: '10d' } });
        for (const value of ['secret', 'public']) await stream.append(value, { key: 'k' });
        await first.close();
        machine.time.advance(day * 24 * HOUR - 5 * 60_000);
        await using store = await machine.open();
        await store.compact();
        assert.equal((await store.objects({ state: 'deleting' })).length, waiting);
        machine.time.jump(machine.time.now() + (10 - day) * 24 * HOUR);
        await store.compact();
        assert.equal(machine.segments, 'cleanup' in options ? 1 : 0);
      });
    }
  }

  for (const compaction of [{}, { deleteGrace: HOUR }]) {
    test(`counts as overdue for as long as it cannot be deleted: ${JSON.stringify(compaction)}`, async () => {
      const [machine, store] = await oneSegment(deadline, { compaction });
      const overdue = (): number => Number(/^millrace_deadline_overdue_seconds (.*)$/m.exec(store.metrics())?.[1]);
      const { onCall } = machine.disk;
      store.on('deletionFailed', () => undefined);
      machine.disk.onCall = ({ operation, path }) =>
        operation === 'remove' && path.endsWith('.seg') ? { error: 'EACCES' } : undefined;
      await store.deleteStream('s');
      await machine.pass(5_000);
      assert.deepEqual([machine.segments, Math.round(overdue())], [1, 3]);
      machine.disk.onCall = onCall;
      await store.compact();
      assert.deepEqual([machine.segments, overdue()], [0, 0]);
      await store.close();
    });
  }

  test('includes a segment that was written under a key which had been collected', async () => {
    const [machine, store] = await oneSegment(deadline);
    machine.time.jump(machine.time.now() + 2 * HOUR);
    await store.compact();
    await (await store.stream('s')).append('another');
    await store.flush();
    await store.deleteStream('s');
    await store.close();
    assert.equal(machine.segments, 0);
  });
});

suite('a temporary file with a time in the future', () => {
  function plant(objects: string, key: string): string {
    const path = join(objects, `${key}.0a1b2c3d.tmp`);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, 'secret');
    utimesSync(path, new Date('2099-01-01'), new Date('2099-01-01'));
    return path;
  }

  test('is removed when the only writer opens, and those of others in the same place stay', async (t) => {
    const folder = new StoreFolder(t);
    const objects = join(folder.parent, 'elsewhere');
    const store = await folder.open({ objects });
    await (await store.stream('s')).append('a record');
    await store.flush();
    const [{ key } = { key: '' }] = await store.objects();
    await store.close();
    const others = ['notes', `nested/${key}`, 'segments/0000000000000001-0123456789ab.seg'];
    const paths = [key, ...others].map((planted) => plant(objects, planted));
    await folder.open({ objects });
    assert.deepEqual(paths.map(existsSync), [false, true, true, true]);
  });

  test('is removed from a shared store once its key is gone', async (t) => {
    const { coordinator } = await World.open();
    const objects = new StoreFolder(t).parent;
    const { keys } = await coordinator.reserveObjects(2);
    const paths = keys.map((key) => plant(objects, key));
    await coordinator.abortObject(keys[0] ?? '');
    await coordinator.confirmDeleted(keys);
    await (await open({ wal: false, coordinator: { open: () => Promise.resolve(coordinator) }, objects })).close();
    assert.deepEqual(paths.map(existsSync), [false, true]);
  });
});
