/** Dead records go when they are due, whatever part of a run they are, and then compaction rests. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import type { Store } from '../../src/index.ts';
import { noise, SimulatedHost } from '../support/simulated-host.ts';
import { collect } from '../support/test-store.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const STRICT = { deletionDeadline: HOUR, compression: 'none' } as const;

const storedBytes = async (store: Store) => (await store.objects()).reduce((sum, { bytes }) => sum + bytes, 0);
const noises = (count: number, bytes: number) => Array.from({ length: count }, () => noise(bytes));

suite('space', () => {
  for (const removal of ['trim', 'truncate'] as const) {
    test(`that a ${removal} frees within runs is reclaimed, however few of their offsets it takes`, async (t) => {
      const store = await new SimulatedHost(t).open();
      const stream = await store.stream('s');
      const parts = [noises(4, 100_000), noises(1_000, 8)];
      for (const part of removal === 'trim' ? parts : parts.reverse()) await stream.appendMany(part);
      await store.flush();
      await (removal === 'trim' ? stream.trim(4) : stream.truncate({ after: 999 }));
      await store.flush();
      assert.equal((await store.compact()).jobs, 1);
      assert.ok((await storedBytes(store)) < 40_000);
      assert.equal((await collect(stream.read())).length, 1_000);
      assert.equal((await store.compact({ force: true })).jobs, 0);
    });
  }

  test('is bounded by maxBytes beside maxAge while the clock is not trusted', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const stream = await store.stream('s', { ifNew: { retention: { maxAge: HOUR, maxBytes: 2_000 } } });
    for (let round = 0; round < 5; round += 1) {
      await stream.append(noise(1_000));
      host.time.jump(host.time.now() + DAY);
      await store.flush();
    }
    await store.compact();
    assert.equal((await stream.info()).firstOffset, 3);
  });
});

suite('a deletion deadline', () => {
  test('erases a value that its key has replaced, in the background and not before it is due', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const compacted = await store.stream('table', { ifNew: { ...STRICT, cleanup: 'compact' } });
    await compacted.appendMany(noises(200, 100).map((value, index) => ({ key: `k${index}`, value })));
    await compacted.append('SECRET', { key: 'secret' });
    await store.flush();
    await store.compact({ force: true });
    await compacted.append('public', { key: 'secret' });
    await store.flush();
    await host.pass(HOUR / 2);
    assert.ok(host.holds('SECRET'));
    await host.pass(HOUR / 2, 15);
    assert.ok(!host.holds('SECRET'));
  });

  test('erases an expired record from a merged run that expires weeks later', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const stream = await store.stream('s', { ifNew: { ...STRICT, retention: { maxAge: 20 * DAY } } });
    await stream.append('SECRET', { timestamp: host.time.now() - 20 * DAY + HOUR });
    await store.flush();
    await stream.append('fresh');
    await store.flush();
    await store.compact({ force: true });
    await host.pass(2 * HOUR, 60);
    assert.ok(!host.holds('SECRET'));
    assert.equal((await stream.info()).firstOffset, 1);
  });

  for (const [what, before, deletionDeadline] of [
    ['a part of a run', 1, null],
    ['a whole run', 2, null],
    ['a run with a longer one', 2, 30 * DAY],
  ] as const) {
    test(`that is set later erases ${what} trimmed before`, async (t) => {
      const host = new SimulatedHost(t);
      const store = await host.open();
      const stream = await store.stream('s', { ifNew: { compression: 'none', deletionDeadline } });
      await stream.appendMany(['SECRET', 'second']);
      await (await store.stream('bulk', { compression: 'lz4' })).append(noise(100_000));
      await store.flush();
      await stream.trim(before);
      await host.pass(2 * HOUR);
      assert.ok(host.holds('SECRET'));
      await stream.configure({ deletionDeadline: HOUR });
      await host.pass(10 * MINUTE);
      assert.ok(!host.holds('SECRET'));
    });
  }

  test('that is set later leaves the dead records of another stream until their own', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const stream = await store.stream('s', { ifNew: { compression: 'none', deletionDeadline: 30 * DAY } });
    const bulk = await store.stream('bulk', { compression: 'lz4' });
    await Promise.all([stream.appendMany(['SECRET', 'second']), bulk.append(noise(100_000))]);
    await store.flush();
    await stream.trim(1);
    await bulk.configure({ deletionDeadline: HOUR });
    await host.pass(2 * HOUR);
    assert.deepEqual([host.holds('SECRET'), (await store.verify()).overdueBytes], [true, 0]);
  });

  test('that has passed in a closed store is reported by verify, and met by the next short process', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const trimmed = await store.stream('trimmed', { ifNew: STRICT });
    await trimmed.appendMany(['TRIMMED', noise(50_000)]);
    await store.flush();
    await (await store.stream('aged', { ifNew: { ...STRICT, retention: { maxAge: HOUR } } })).append('EXPIRED');
    await trimmed.trim(1);
    await store.close();
    const overdue = async () => (await (await host.open({ readOnly: true })).verify()).overdueBytes;
    const size = await storedBytes(await host.open({ readOnly: true }));
    assert.equal(await overdue(), 0);
    host.time.passAtOnce(3 * HOUR);
    assert.equal(await overdue(), size);
    await (await host.open({ compaction: { deleteGrace: 0 } })).close();
    assert.deepEqual([host.holds('TRIMMED'), host.holds('EXPIRED'), await overdue()], [false, false, 0]);
  });
});

suite('closing', () => {
  test('frees what has died since the last background round', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const stream = await store.stream('s');
    await stream.appendMany(noises(100, 1_000));
    await host.pass(MINUTE);
    await stream.trim(99);
    await store.close();
    assert.ok((await storedBytes(await host.open({ readOnly: true }))) < 10_000);
  });

  test('leaves garbage only for a grace that was set', async (t) => {
    for (const compaction of [{}, { deleteGrace: MINUTE }]) {
      const host = new SimulatedHost(t);
      const store = await host.open({ compaction });
      await (await store.stream('s', { compression: 'none' })).append('DELETED');
      await store.flush();
      await store.deleteStream('s');
      await store.close();
      assert.equal(host.holds('DELETED'), 'deleteGrace' in compaction);
    }
  });

  test('expires the records of many streams with few writes to the manifest', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const names = Array.from({ length: 100 }, (_, index) => `s${index}`);
    const records = [{ value: 'old', timestamp: host.time.now() - DAY }, { value: 'fresh' }];
    await Promise.all(
      names.map(async (name) =>
        (await store.stream(name, { ifNew: { retention: { maxAge: HOUR } } })).appendMany(records),
      ),
    );
    await store.flush();
    let steps = 0;
    host.disk.onStep = () => {
      steps += 1;
    };
    await store.close();
    assert.ok(steps < names.length, `${steps} disk operations`);
    const reader = await host.open({ readOnly: true });
    for (const name of names) assert.equal((await (await reader.stream(name)).info()).firstOffset, 1);
  });

  for (const how of ['switched off', 'paused here', 'paused everywhere'] as const) {
    test(`runs no job where compaction is ${how}`, async (t) => {
      const host = new SimulatedHost(t);
      const store = await host.open(how === 'switched off' ? { compaction: false } : {});
      if (how === 'paused here') store.pauseCompaction();
      if (how === 'paused everywhere') await store.setCompactionPaused(true);
      const stream = await store.stream('s');
      await stream.appendMany(noises(100, 1_000));
      await store.flush();
      await stream.trim(99);
      await store.close();
      assert.ok((await storedBytes(await host.open({ readOnly: true }))) > 100_000);
    });
  }
});

suite('wrong time', () => {
  test('in one timestamp holds up no expiry, and takes no fresh record with it', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const stream = await store.stream('s', { ifNew: { retention: { maxAge: DAY } } });
    await stream.append('far ahead', { timestamp: Date.UTC(9_999, 0) });
    await stream.append('old');
    await stream.append('a little ahead', { timestamp: host.time.now() + DAY });
    await stream.append('old, behind a younger one');
    await store.flush();
    await store.compact();
    assert.equal((await stream.info()).firstOffset, 0);
    await host.pass(DAY + HOUR, 1);
    await store.compact();
    assert.equal((await stream.info()).firstOffset, 2);
  });

  test('after a jump ahead keeps tombstones for ten minutes', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const compacted = await store.stream('table', { cleanup: 'compact' });
    await compacted.append(null, { key: 'k' });
    await store.flush();
    await store.compact({ force: true });
    host.time.jump(host.time.now() + 20 * DAY);
    await store.compact({ force: true });
    assert.equal((await collect(compacted.read())).length, 1);
    await host.pass(11 * MINUTE);
    assert.equal((await collect(compacted.read())).length, 0);
  });

  for (const when of ['before', 'during'] as const) {
    test(`that ends reservations ${when} a flush leaves no stray copy of its records`, async (t) => {
      const host = new SimulatedHost(t);
      const store = await host.open({ compaction: { deleteGrace: DAY } });
      const stream = await store.stream('s', { ifNew: STRICT });
      await stream.append('first');
      await store.flush();
      const jump = () => {
        host.time.jump(host.time.now() + 2 * HOUR);
        host.disk.onStep = undefined;
      };
      await stream.append('SECRET');
      if (when === 'before') jump();
      else host.disk.onStep = jump;
      await store.flush();
      assert.equal(host.holding('SECRET').length, 1);
    });
  }

  test('in the timestamp of a replacing record lets no merge postpone the deadline', async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const compacted = await store.stream('table', { ifNew: { ...STRICT, cleanup: 'compact' } });
    await compacted.appendMany([
      { key: 'secret', value: 'SECRET' },
      { key: 'bulk', value: noise(50_000) },
    ]);
    await store.compact({ force: true });
    for (const key of ['secret', 'other']) {
      await compacted.append('public', { key, timestamp: host.time.now() + 2 * HOUR });
      await store.flush();
    }
    await host.pass(HOUR, 30);
    assert.ok(!host.holds('SECRET'));
  });

  test('of a clock that was years ahead leaves retention, merges and garbage collection working', async (t) => {
    const host = new SimulatedHost(t);
    const start = host.time.now();
    host.time.jump(start + 2_000 * DAY);
    const wrong = await host.open();
    await (await wrong.stream('other')).append('early');
    await wrong.close();
    host.time.jump(start);
    const store = await host.open();
    await (await store.stream('s', { ifNew: { retention: { maxAge: HOUR }, compression: 'none' } })).append('EXPIRING');
    await store.flush();
    await host.pass(50 * MINUTE);
    assert.ok(host.holds('EXPIRING'));
    assert.ok((await store.objects()).every(({ generation }) => generation === 1));
    await host.pass(HOUR);
    assert.ok(!host.holds('EXPIRING'));
  });
});
