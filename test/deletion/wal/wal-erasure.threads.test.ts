/** Flushed records leave the WAL files of a store with a deletion deadline. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { suite, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SeededRandom } from '../../../src/base/random.ts';
import { attachProducer, type OpenOptions, type Store, type Stream } from '../../../src/index.ts';
import { openIn } from '../../../src/store/open/open.ts';
import type { DiskCall } from '../../../src/testing/disk/calls.ts';
import { randomSurvival, type Survival } from '../../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { settle } from '../../faults/worker.ts';
import { coded, SMALL_WAL, StoreFolder, texts } from '../../support/test-store.ts';

const SECRET = 'SECRET-RECORD';
const DEADLINE = 60_000;
const STRICT = { deletionDeadline: DEADLINE };
const NOTHING: Survival = { page: () => 0, size: (_path, durable) => durable, name: () => false };
const WAL = '/store/wal';
const TURNS = 200;

/** Its files are recent: housekeeping would remove a segment in the making that looked old. */
function newDisk(direct = true): SimulatedDisk {
  const now = new SimulatedTime().now();
  return new SimulatedDisk({ direct, now: () => now });
}

/** A process with a store on a simulated disk. */
class Opening {
  readonly disk: SimulatedDisk;
  readonly #environment: SimulatedEnvironment;

  constructor(disk: SimulatedDisk = newDisk()) {
    this.disk = disk;
    this.#environment = new SimulatedEnvironment({ fileSystem: disk });
  }

  open(wal: OpenOptions['wal'] = SMALL_WAL): Promise<Store> {
    const environment = this.#environment;
    return settle(environment.time, openIn(environment, { dir: '/store', compaction: false, wal }));
  }

  /** Lets time pass in steps, and what it starts come to an end. */
  async pass(milliseconds: number): Promise<void> {
    for (let step = 0; step < 8; step += 1) {
      this.#environment.time.advance(milliseconds / 8);
      for (let turn = 0; turn < TURNS; turn += 1) await nextTurn();
    }
  }

  afterPowerLoss(): Opening {
    return new Opening(SimulatedDisk.afterPowerLoss(this.disk.snapshot(), NOTHING));
  }

  /** WAL files that durably hold the secret. */
  holding(): string[] {
    const { disk } = this.afterPowerLoss();
    return disk.listSync(WAL).filter((name) => Buffer.from(disk.contentOf(`${WAL}/${name}`)).includes(SECRET));
  }
}

/** The secret lies in the first page of its block, and again far behind it. */
async function appendSecret(stream: Pick<Stream, 'appendMany'>): Promise<void> {
  await stream.appendMany(['x'.repeat(1_000), SECRET, 'x'.repeat(30_000), SECRET]);
}

function isSlotCall({ path }: DiskCall): boolean {
  return path.endsWith('.wal');
}

function filesHolding(folder: StoreFolder): string[] {
  return readdirSync(folder.path('wal')).filter((name) => readFileSync(folder.path('wal', name)).includes(SECRET));
}

suite('a record leaves the WAL', () => {
  for (const direct of [true, false]) {
    test(`within the deadline, however long the flush interval, with direct I/O ${direct}`, async () => {
      const opening = new Opening(newDisk(direct));
      const store = await opening.open();
      await appendSecret(await store.stream('s', { ifNew: STRICT }));
      assert.equal(opening.holding().length, 1);
      await opening.pass(DEADLINE);
      assert.deepEqual(opening.holding(), []);
      await store.close();
    });
  }

  test('as the tail and as the padding of a shorter generation that is not flushed', async () => {
    const opening = new Opening();
    const store = await opening.open();
    const stream = await store.stream('s', { ifNew: { deletionDeadline: 100 * DEADLINE } });
    await appendSecret(stream);
    await store.flush();
    await stream.append('second');
    await store.flush();
    await stream.append('third');
    await opening.pass(DEADLINE);
    assert.equal(store.stats().flush?.segments, 2);
    assert.deepEqual(opening.holding(), []);
    const recovered = await opening.afterPowerLoss().open();
    assert.deepEqual(await texts((await recovered.stream('s')).read({ from: 4 })), ['second', 'third']);
    await Promise.all([store.close(), recovered.close()]);
  });

  for (const call of ['compact', 'close'] as const) {
    test(`before ${call} resolves, though its stream was deleted`, async () => {
      const opening = new Opening();
      const store = await opening.open();
      await appendSecret(await store.stream('s', { ifNew: STRICT }));
      await store.deleteStream('s');
      await store[call]();
      assert.deepEqual(opening.holding(), []);
      await store.close();
    });
  }

  test('when the deadline is set in a later opening', async () => {
    const first = new Opening();
    const before = await first.open();
    await appendSecret(await before.stream('s'));
    await before.close();
    const opening = first.afterPowerLoss();
    const store = await opening.open();
    await opening.pass(DEADLINE);
    assert.equal(opening.holding().length, 1);
    await (await store.stream('s')).configure(STRICT);
    await opening.pass(0);
    assert.deepEqual(opening.holding(), []);
    await store.close();
  });

  for (const isDeleted of [false, true]) {
    test(`at the opening after a crash, with its stream ${isDeleted ? 'deleted' : 'unopened'}`, async () => {
      const first = new Opening();
      const before = await first.open();
      await appendSecret(await before.stream('s', { ifNew: STRICT }));
      if (isDeleted) await before.deleteStream('s');
      const opening = first.afterPowerLoss();
      const store = await opening.open();
      await opening.pass(0);
      assert.deepEqual(opening.holding(), []);
      await Promise.all([before.close(), store.close()]);
    });
  }

  test('again after a failed sync has left its zeros in the page cache only', async () => {
    const first = new Opening(newDisk(false));
    const before = await first.open();
    await appendSecret(await before.stream('s', { ifNew: STRICT }));
    await before.flush();
    let syncs = 0;
    // The first writes the page that shows how far the log was flushed.
    first.disk.onCall = ({ operation, path }) =>
      operation === 'sync' && path.endsWith('.wal') && (syncs += 1) > 1 ? { error: 'EIO' } : undefined;
    await first.pass(DEADLINE);
    assert.notEqual(before.stats().wal?.failure, undefined);
    const opening = new Opening(first.disk.copy());
    assert.notDeepEqual(opening.holding(), []);
    const store = await opening.open();
    await opening.pass(0);
    assert.deepEqual(opening.holding(), []);
    await Promise.allSettled([before.close(), store.close()]);
  });

  test('of a producer that is in use', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const producer = await attachProducer(await store.producer());
    await appendSecret(await producer.stream('s', { ifNew: STRICT }));
    assert.deepEqual(filesHolding(folder), ['lane-001-slot-000.wal']);
    await store.compact();
    assert.deepEqual(filesHolding(folder), []);
    await producer.close();
  });

  test('of a producer that got its lane before the deadline was set, without a call', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const producer = await attachProducer(await store.producer());
    await appendSecret(await producer.stream('s', { ifNew: { deletionDeadline: 1 } }));
    while (filesHolding(folder).length > 0) await new Promise((resolve) => setTimeout(resolve, 20));
    await producer.close();
  });

  test('of a lane that an earlier opening left, which is then used again', async (t) => {
    const folder = new StoreFolder(t);
    const before = await folder.open();
    await appendSecret(await (await attachProducer(await before.producer())).stream('s'));
    await before.close();
    assert.equal(filesHolding(folder).length, 1);
    const store = await folder.open();
    await (await store.stream('s')).configure(STRICT);
    await store.compact();
    assert.deepEqual(filesHolding(folder), []);
    await appendSecret(await (await attachProducer(await store.producer())).stream('s'));
    await store.close();
    assert.deepEqual(filesHolding(folder), []);
  });
});

suite('erasure', () => {
  test('costs a store without a deadline nothing, and one at rest nothing more', async () => {
    for (const options of [{}, STRICT]) {
      const opening = new Opening();
      const store = await opening.open();
      await appendSecret(await store.stream('s', { ifNew: options }));
      await store.flush();
      if (options === STRICT) await opening.pass(DEADLINE);
      const calls: DiskCall[] = [];
      opening.disk.onCall = (call) => void calls.push(call);
      await opening.pass(DEADLINE);
      await store.compact();
      assert.deepEqual(calls.filter(isSlotCall), []);
      await store.close();
    }
  });

  test('loses nothing to a power loss at any step', async () => {
    const opening = new Opening(newDisk(false));
    const wal = { ...SMALL_WAL, slots: 3 };
    const store = await opening.open(wal);
    const stream = await store.stream('s', { ifNew: { deletionDeadline: 100 * DEADLINE } });
    const values: string[] = [];
    const moments: { snapshot: DiskSnapshot; acknowledged: number }[] = [];
    opening.disk.onStep = (call) => {
      if (isSlotCall(call)) moments.push({ snapshot: opening.disk.snapshot(), acknowledged: values.length });
    };
    for (const [round, bytes] of [30_000, 9_000, 20_000, 10, 5_000, 10].entries()) {
      await store.flush();
      const value = String(round).repeat(bytes);
      await stream.append(value);
      values.push(value);
      if (round % 3 !== 1) await opening.pass(DEADLINE);
    }
    await store.close();
    for (const [seed, { snapshot, acknowledged }] of moments.entries()) {
      const next = new Opening(SimulatedDisk.afterPowerLoss(snapshot, randomSurvival(new SeededRandom(seed))));
      // A second power loss follows the erasure of what the first has torn.
      const first = await next.open(wal);
      await next.pass(0);
      const second = await next.afterPowerLoss().open(wal);
      const found = await texts((await second.stream('s')).read());
      assert.deepEqual(found, values.slice(0, Math.max(acknowledged, found.length)), `step ${seed}`);
      await Promise.all([first.close(), second.close()]);
    }
  });

  test('leaves recovered records alone until they are flushed', async () => {
    const first = new Opening();
    const before = await first.open();
    await (await before.stream('s', { ifNew: STRICT })).append('unflushed');
    const opening = first.afterPowerLoss();
    opening.disk.onCall = ({ operation, path }) =>
      operation === 'create' && path.includes('/objects/') ? { error: 'ENOSPC' } : undefined;
    const full = await opening.open();
    await opening.pass(DEADLINE);
    await full.close().catch(() => undefined);
    const store = await opening.afterPowerLoss().open();
    assert.equal(store.stats().recovery?.records, 1);
    await Promise.all([before.close(), store.close()]);
  });

  test('keeps the proof that a manifest is outdated', async () => {
    const opening = new Opening();
    const store = await opening.open();
    const stream = await store.stream('s', { ifNew: STRICT });
    const old = opening.afterPowerLoss().disk;
    await stream.append(SECRET);
    await store.compact();
    const mixed = opening.afterPowerLoss();
    for (const path of old.listSync('/store/manifest').map((name) => `/store/manifest/${name}`)) {
      mixed.disk.put(path, old.contentOf(path));
    }
    await assert.rejects(mixed.open(), coded('ERR_MILLRACE_WAL_CORRUPT', 'the manifest is older than the WAL'));
    await store.close();
  });

  test('stops the store when a write fails, and is not retried', async () => {
    const opening = new Opening();
    const store = await opening.open();
    const stream = await store.stream('s', { ifNew: STRICT });
    await appendSecret(stream);
    let writes = 0;
    opening.disk.onCall = (call) => {
      if (call.operation !== 'write' || !isSlotCall(call)) return undefined;
      writes += 1;
      return { error: 'EIO' };
    };
    await assert.rejects(store.compact(), coded('ERR_MILLRACE_WRITE_FAILED', '.wal'));
    await assert.rejects(stream.append('late'), coded('ERR_MILLRACE_WRITE_FAILED'));
    await opening.pass(DEADLINE);
    await store.close();
    assert.equal(writes, 1);
  });
});
