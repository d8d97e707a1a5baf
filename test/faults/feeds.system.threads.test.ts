/** The life of two feeds on the simulated disk, with a power loss or an I/O error at each point. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { isMillraceError, type Store } from '../../src/index.ts';
import { openIn, randomSurvival, SimulatedDisk, SimulatedEnvironment } from '../../src/testing/index.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { auditFeeds, Sightings } from '../support/feed-audit.ts';
import { SEED } from '../support/seed.ts';
import { HeldWal } from './held-wal.ts';
import { type Mode, SLOT_BYTES } from './steps.ts';
import { optionsFor, settle } from './worker.ts';

function using(fileSystem: SimulatedDisk, mode: Mode, slots: number, use: (store: Store) => Promise<void>) {
  const time = new SimulatedTime();
  const options = optionsFor(mode, { slots, slotBytes: SLOT_BYTES }, 'always');
  const opened = openIn(new SimulatedEnvironment({ fileSystem, time }), options);
  return settle(
    time,
    opened.then((store) => use(store).finally(() => store.close().catch(tolerate))),
  );
}

function tolerate(error: unknown): void {
  if (!isMillraceError(error)) throw error;
}

/** Goes on after errors. `exists` has the feeds that are known to be there, or to be gone. */
async function live(store: Store, exists: Map<string, boolean>, begin: () => void): Promise<void> {
  const [a, b] = [await store.stream('a'), await store.stream('b')];
  let serial = 0;
  const value = () => String((serial += 1)).padEnd(3_000);
  const append = () => store.batch().append(b, [value()]).append(a, [value()]).commit().catch(tolerate);
  await append();
  begin();
  for (const [name, prefix] of [['all', ''], ['some', 'a'], ['some']] as [string, string?][]) {
    exists.delete(name);
    const changed = prefix === undefined ? store.deleteFeed(name) : store.feed(name, { prefix });
    await Promise.all([changed.then(() => exists.set(name, prefix !== undefined), tolerate), append().then(append)]);
    await append();
  }
}

async function check(store: Store, exists: ReadonlyMap<string, boolean>): Promise<void> {
  await (await store.stream('a')).append('later');
  const feeds = await auditFeeds(store);
  for (const [name, expected] of exists) assert.equal(feeds.has(name), expected, `whether feed ${name} exists`);
}

for (const mode of ['local', 'diskless'] as const) {
  test(`a power loss leaves each feed of a ${mode} store whole or absent, also for another ring`, async () => {
    const [disk, random, sightings] = [new SimulatedDisk(), new SeededRandom(SEED), new Sightings()];
    const exists = new Map<string, boolean>();
    const losses: [SimulatedDisk, typeof exists][] = [];
    const lose = () =>
      losses.push([SimulatedDisk.afterPowerLoss(disk.snapshot(), randomSurvival(random)), new Map(exists)]);
    await using(disk, mode, 2, (store) => live(store, exists, () => (disk.onStep = lose)));
    assert.deepEqual(Object.fromEntries(exists), { all: true, some: false });
    for (const [left, known] of losses) {
      await using(left, mode, 2 + random.below(2), async (store) => {
        for (const record of (await auditFeeds(store)).get('all') ?? []) sightings.add(record);
        await check(store, known);
      });
    }
  });
}

test('a feed misses no append when any one write finds the disk full, or a sync fails', async () => {
  for (let nth = 1, calls = 0; calls >= nth - 1; nth += 1) {
    const [disk, exists] = [new SimulatedDisk(), new Map<string, boolean>()];
    calls = 0;
    const arm = (): void => {
      disk.onCall = ({ operation }) => {
        if (!/write|sync/i.test(operation) || (calls += 1) !== nth) return undefined;
        return { error: operation === 'write' ? 'ENOSPC' : 'EIO' };
      };
    };
    await using(disk, 'local', 2, (store) => live(store, exists, arm));
    assert.ok(calls > 0);
    disk.onCall = undefined;
    await using(disk, 'local', 2, (store) => check(store, exists));
  }
});

test('a reader passes over truncated records only when a crash cannot bring them back', async () => {
  for (const fails of [false, true]) {
    const [fileSystem, wal] = [new SimulatedDisk(), new HeldWal()];
    const environment = new SimulatedEnvironment({ fileSystem, schedule: wal.schedule });
    const store = await openIn(environment, optionsFor('local', { slots: 2, slotBytes: SLOT_BYTES }));
    const [feed, a, b] = [await store.feed('all', { prefix: '' }), await store.stream('a'), await store.stream('b')];
    await Promise.all([a.appendMany(['a0', 'cut']), b.append('b0')]);
    if (fails) fileSystem.onCall = ({ operation }) => (operation === 'write' ? { error: 'EIO' } : undefined);
    const values: string[] = [];
    const read = async () => {
      for await (const { value } of feed.read()) values.push(String(value));
    };
    const calls: Promise<boolean>[] = [];
    const start = (call: Promise<unknown>) => calls.push(call.then(() => false, isMillraceError));
    const turns = Array.from({ length: 20 }, () => () => assert.ok(!values.includes('b0')));
    await wal.backlog([() => start(a.truncate({ after: 0 })), ...turns, () => start(read()), ...turns]);
    assert.deepEqual(await Promise.all(calls), [fails, fails]);
    assert.deepEqual(values, fails ? [] : ['a0', 'b0']);
    await store.close().catch(tolerate);
  }
});
