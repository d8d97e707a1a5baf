/** The processes of a shared store keep a consumer's offsets in the order of their calls. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Session } from '../../../src/backends/postgres/session.ts';
import { systemClock } from '../../../src/base/clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { postgres as coordinatorOf } from '../../../src/postgres.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { collect, numbered, StoreFolder } from '../../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;
const DURABLE = { durable: true };

describe('offsets that two processes store for one consumer', { skip }, () => {
  let server: PostgresServer;
  before(async () => {
    if (!('missing' in postgres)) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop());

  async function twoProcesses(t: TestContext) {
    const monotonic = systemClock.monotonic.bind(systemClock);
    let skew = 0;
    systemClock.monotonic = () => monotonic() + skew;
    atEnd(t, () => (systemClock.monotonic = monotonic));
    const [folder, schema, admin] = [new StoreFolder(t), newSchema(), await server.connect()];
    atEnd(t, () => admin.end());
    const join = async () => {
      const coordinator = coordinatorOf({ ...server.options, schema });
      const [objects, tracking] = [folder.path('objects'), { maxInterval: 600_000 }];
      const store = await folder.open({ wal: false, diskless: { interval: 1 }, objects, coordinator, tracking });
      const stream = await store.stream('s');
      // After a write, the next one waits for the interval.
      await stream.append('x');
      await stream.storeOffset('first', 0, DURABLE);
      return { store, stream };
    };
    const [one, other] = [await join(), await join()];
    await one.stream.appendMany(numbered(98));
    const stamps = `${schema}.consumer_stamps`;
    /** Makes all earlier calls five seconds older, buffered or stamped. That is more than the error of a reading. */
    const age = async () => {
      skew += 5_000;
      await admin.query(`UPDATE ${stamps} SET called_at = called_at - 5000`);
    };
    return { one, other, join, admin, stamps, age };
  }

  test('a buffered one undoes no progress, rewind, deletion or batch, and is not read meanwhile', async (t) => {
    const { one, other } = await twoProcesses(t);
    await other.stream.storeOffset('unmoved', 5, DURABLE);
    const references = ['ahead', 'rewound', 'unmoved', 'deleted', 'batched', 'refused', 'alone'];
    for (const reference of references) await one.stream.storeOffset(reference, 50);
    await other.stream.storeOffset('ahead', 99, DURABLE);
    await other.stream.storeOffset('rewound', 0, DURABLE);
    await other.stream.storeOffset('unmoved', 5, DURABLE);
    await other.stream.deleteOffset('deleted', DURABLE);
    await other.store.batch().storeOffset(other.stream, 'batched', 97).commit();
    const conflicting = other.store.batch().append(other.stream, ['x'], { expectedOffset: 0 });
    await assert.rejects(conflicting.storeOffset(other.stream, 'refused', 1).commit());
    const expected = [99, 0, 5, undefined, 97, 50, 50];
    assert.deepEqual(await Promise.all(references.map((name) => one.stream.queryOffset(name))), expected);
    assert.equal((await collect(one.stream.read({ from: { reference: 'batched' } }))).length, 2);
    await one.store.close();
    assert.deepEqual(await Promise.all(references.map((name) => other.stream.queryOffset(name))), expected);
  });

  test('nor a rewind to the stored offset that was buffered too', async (t) => {
    const { one, other, age } = await twoProcesses(t);
    await one.stream.storeOffset('first', 20);
    await age();
    await other.stream.storeOffset('first', 0);
    for (const { store } of [other, one]) await store.flush();
    assert.equal(await other.stream.queryOffset('first'), 0);
  });

  test('the same holds for the position in a feed', async (t) => {
    const { one, other } = await twoProcesses(t);
    const [first, second] = [await one.store.feed('all', { prefix: '' }), await other.store.feed('all')];
    await first.storeOffset('rest', 0, DURABLE);
    await first.storeOffset('c', 50);
    await second.storeOffset('c', 7, DURABLE);
    await one.store.close();
    assert.equal(await second.queryOffset('c'), 7);
  });

  test('the last call wins in any sequence of calls', async (t) => {
    const { one, other, age } = await twoProcesses(t);
    const random = new SeededRandom(1);
    const model = new Map<string, number>();
    for (let step = 0; step < 150; step += 1) {
      const { store, stream } = random.below(2) === 0 ? one : other;
      const [reference, offset, kind] = [`c${random.below(3)}`, step % 100, random.below(6)];
      if (kind === 0) await store.batch().storeOffset(stream, reference, offset).commit();
      else await stream.storeOffset(reference, offset, { durable: kind === 1 });
      model.set(reference, offset);
      if (kind < 2) {
        for (const each of [one, other]) assert.equal(await each.stream.queryOffset(reference), offset, `${step}`);
      } else if (random.below(4) === 0) await store.flush();
    }
    // Of two buffered calls, the clocks must tell which came first.
    await age();
    for (const [reference, offset] of model) await other.stream.storeOffset(reference, offset + 1);
    for (const { store } of [other, one]) await store.flush();
    for (const [reference, offset] of model) assert.equal(await one.stream.queryOffset(reference), offset + 1);
  });

  test('many are stored, changed and removed in tables that a vacuum has found empty', async (t) => {
    const { one, other, admin, stamps, age } = await twoProcesses(t);
    for (const table of [stamps, stamps.replace('stamps', 'offsets')]) {
      await admin.query(`ALTER TABLE ${table} SET (autovacuum_enabled = false); DELETE FROM ${table}`);
      await admin.query(`VACUUM (ANALYZE, TRUNCATE false) ${table}`);
    }
    const references = numbered(20_000, 'c');
    for (const [{ store, stream }, offset] of [
      [one, 4],
      [other, 5],
    ] as const) {
      await age();
      for (const reference of references) await stream.storeOffset(reference, offset);
      await store.flush();
    }
    assert.deepEqual(new Set((await one.stream.offsets()).map(({ offset }) => offset)), new Set([5]));
    const coordinator = await openOn(server, { schema: stamps.split('.')[0]! });
    atEnd(t, () => coordinator.close());
    await coordinator.storeOffsets(one.stream.streamId, new Map(references.map((name) => [name, undefined])));
    assert.deepEqual(await one.stream.offsets(), []);
  });

  for (const first of ['earlier', 'later']) {
    test(`a slow query of the stamps does not reorder two calls, if the ${first} one is written first`, async (t) => {
      const { one, other } = await twoProcesses(t);
      await one.stream.storeOffset('c', 4);
      if (first === 'earlier') await one.store.flush();
      await sleep(1_000);
      const rows = Reflect.get(Session.prototype, 'rows');
      const delay = t.mock.fn(() => sleep(2_000));
      async function slowRows(this: Session, ...query: Parameters<Session['rows']>) {
        const found = await rows.apply(this, query);
        if (query[0].includes('called_at') && query[1]?.flat().includes('c')) await delay();
        return found;
      }
      const { mock } = t.mock.method(Session.prototype, 'rows', slowRows);
      await other.stream.storeOffset('c', 5);
      await other.store.flush();
      assert.ok(delay.mock.callCount() > 0);
      mock.restore();
      await one.store.flush();
      assert.equal(await one.stream.queryOffset('c'), 5);
    });
  }

  test('a call that overlaps a write of its own process follows it', async (t) => {
    const { one, other } = await twoProcesses(t);
    const batch = one.store.batch().storeOffset(one.stream, 'c', 5).commit();
    await Promise.all([batch, one.stream.storeOffset('c', 4)]);
    await one.store.flush();
    assert.equal(await other.stream.queryOffset('c'), 4);
  });

  test('a stamp of a clock that was ahead holds nothing up, and stamps go by age and with the stream', async (t) => {
    const { one, other, join, admin, stamps } = await twoProcesses(t);
    await other.stream.storeOffset('c', 9, DURABLE);
    await admin.query(`UPDATE ${stamps} SET called_at = CASE reference WHEN 'c' THEN called_at * 2 ELSE 1 END`);
    await one.stream.storeOffset('c', 10);
    await one.store.flush();
    assert.equal(await other.stream.queryOffset('c'), 10);
    await admin.query(`INSERT INTO ${stamps} SELECT stream_id, 'gone', 1, 1 FROM ${stamps} LIMIT 1`);
    await join();
    const count = async () => (await admin.query(`SELECT FROM ${stamps}`)).rowCount;
    assert.equal(await count(), 2);
    await one.store.deleteStream('s');
    assert.equal(await count(), 0);
  });
});
