/** A database that has lost commits refuses the processes that have seen them, and no others. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import type { SharedCoordinator } from '../../../src/coordinator/coordinator.ts';
import { SIGHTINGS_MAX } from '../../../src/backends/postgres/lost-commit-guard.ts';
import { KnownStreams } from '../../../src/backends/postgres/known-streams.ts';
import type { PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { open } from '../../../src/index.ts';
import { postgres as coordinatorOf } from '../../../src/postgres.ts';
import {
  makeStream,
  mergedOutput,
  reserveKey,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { until } from '../../support/child-processes.ts';
import { findPgBouncer, startPgBouncer } from '../../support/pgbouncer.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;
const ROLLED_BACK = { code: 'ERR_MILLRACE_REFUSED', details: { reason: 'rolled back' } };
const LIMITS = { maxRuns: 1, maxBytes: 1 };
const LOOKS: readonly ((coordinator: SharedCoordinator) => unknown)[] = [
  (coordinator) => coordinator.findRuns(1, 0, LIMITS),
  (coordinator) => coordinator.findRunsBefore(1, 1, 1),
  (coordinator) => coordinator.findManyRuns([{ streamId: 1, fromOffset: 0 }], LIMITS),
  (coordinator) => coordinator.streamTotals(1),
  (coordinator) => coordinator.trackedOffsets(1),
  (coordinator) => coordinator.publisherMark(1, 'p'),
];

let server: PostgresServer;

async function append(coordinator: SharedCoordinator, key?: string, streamId: number = 1): Promise<void> {
  key ??= await reserveKey(coordinator);
  await coordinator.commitObject(sampleCommit(key, [sampleRun(streamId, 0, 1)], { relative: true }));
}

/** A schema whose stream 1 has one record. */
async function prepare(t: TestContext) {
  const schema = newSchema();
  const join = async (options?: PostgresOptions): Promise<SharedCoordinator> => {
    const coordinator = await openOn(server, { schema, ...options }, { deleteGrace: 0, tombstoneRetention: 0 });
    t.after(() => coordinator.close());
    return coordinator;
  };
  const first = await join();
  await makeStream(first, 'a');
  await append(first);
  /** Returns a restore that keeps the server, its timeline and all connections. */
  const backUp = async (): Promise<() => Promise<void>> => {
    const tables = ['counters', 'streams', 'objects', 'runs'].map((name) => `${schema}.${name}`);
    await server.script(tables.map((table) => `CREATE TABLE ${table}_copy AS TABLE ${table}`).join(';'));
    const filling = tables.map((table) => `INSERT INTO ${table} TABLE ${table}_copy`).join(';');
    return () => server.script(`LOCK ${schema}.schema_versions; TRUNCATE ${tables.join()} CASCADE; ${filling}`);
  };
  return { schema, join, first, backUp };
}

async function addressOf(t: TestContext): Promise<PostgresProxy> {
  const address = new PostgresProxy(server.options.port);
  await address.listen();
  t.after(() => address.close());
  return address;
}

/** Ends the coordinator's one connection, so that its next one leads to `target`. */
async function move(address: PostgresProxy, coordinator: SharedCoordinator, target: PostgresServer): Promise<void> {
  address.target = target.options.port;
  address.plan(() => 'cutBefore');
  await assert.rejects(coordinator.streams(), { code: 'ERR_MILLRACE_UNAVAILABLE' });
  address.plan(() => 'pass');
}

describe('PostgreSQL that loses commits', { skip }, () => {
  before(async () => {
    if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop());

  const changes: readonly [string, boolean, (coordinator: SharedCoordinator, key?: string) => Promise<void>][] = [
    ['a commit', false, append],
    ['a commit from memory', true, append],
    ['a commit from memory of a stream that has lost nothing', true, (first, key) => append(first, key, 2)],
    ['a pause of compaction', false, (first) => first.setCompactionPaused(true)],
  ];
  for (const [what, isGuessed, change] of changes) {
    test(`${what} that waits for a restore is refused`, async (t) => {
      t.mock.method(KnownStreams.prototype, 'trusts', () => isGuessed);
      const { schema, first, backUp } = await prepare(t);
      await append(first, undefined, await makeStream(first, 'b'));
      const { keys } = await first.reserveObjects(2);
      const restore = await backUp();
      await append(first, keys[0]);
      const client = await server.connect();
      t.after(() => client.end());
      // The restore has begun, and waits for this lock.
      await client.query(`BEGIN; LOCK ${schema}.runs_copy`);
      const waiting = (count: number) =>
        until('a wait', async () => (await client.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount === count);
      const restoring = restore();
      await waiting(1);
      const refused = assert.rejects(change(first, keys[1]), ROLLED_BACK);
      await waiting(2);
      await Promise.all([client.query('COMMIT'), restoring, refused]);
      assert.deepEqual(await server.query(`SELECT FROM ${schema}.streams WHERE next_offset <> 1`), []);
    });
  }

  test('whoever saw an undone record is refused, even after it was committed again and trimmed', async (t) => {
    const { schema, join, first, backUp } = await prepare(t);
    await server.script(`CREATE ROLE reader LOGIN PASSWORD 'plain'; GRANT USAGE ON SCHEMA ${schema} TO reader;
      GRANT SELECT ON ALL TABLES IN SCHEMA ${schema} TO reader`);
    const key = await reserveKey(first);
    const restore = await backUp();
    await append(await join(), key);
    const readers = await Promise.all(LOOKS.map(() => join({ user: 'reader', password: 'plain' })));
    for (const [index, look] of LOOKS.entries()) await look(readers[index]!);
    await restore();
    await append(first);
    await append(first, key);
    await first.trim(1, 3);
    for (const reader of readers) await assert.rejects(reader.findRuns(1, 2, LIMITS), ROLLED_BACK);
  });

  for (const isRecordLost of [false, true]) {
    test(`a lost merge ${isRecordLost ? 'of a lost record refuses' : 'alone does not refuse'} its reader`, async (t) => {
      const { schema, join, first, backUp } = await prepare(t);
      const tick = (): Promise<void> =>
        server.script(`UPDATE ${schema}.clock SET now = ${schema}.wall_clock() + 1000 * ${++ticks}`);
      let ticks = 0;
      const merge = async (merger: SharedCoordinator): Promise<void> => {
        await tick();
        const inputKeys = (await merger.listObjects({ unclaimed: true })).map(({ key }) => key);
        const job = (await merger.claimJob('w', { kind: 'merge', inputKeys, hints: {} }, 60_000))!;
        const outputs = [mergedOutput(job, await reserveKey(merger))];
        await merger.commitJob({ jobId: job.jobId, token: job.token, outputs, dropped: [] });
      };
      await append(first);
      const [other, reader, restore] = [await join(), await join(), await backUp()];
      if (isRecordLost) await append(other);
      await merge(other);
      await reader.streamTotals(1);
      await restore();
      await server.script(`DELETE FROM ${schema}.finished_jobs`);
      await append(first);
      if (isRecordLost) return assert.rejects(reader.streamTotals(1), ROLLED_BACK);
      await reader.findStream('a');
      // The next change of server comes after the merge was repeated.
      await merge(first);
      await server.script(`VACUUM FULL ${schema}.streams`);
      assert.equal((await reader.streamTotals(1)).nextOffset, 3);
    });
  }

  test('a writer whose commit was undone commits nothing more', async (t) => {
    const { join, first, backUp } = await prepare(t);
    const [writer, spare] = [await join(), await reserveKey(first)];
    const restore = await backUp();
    await append(writer);
    await restore();
    await append(first);
    await assert.rejects(append(writer, spare), ROLLED_BACK);
    await assert.rejects(writer.deleteStream(1), ROLLED_BACK);
    assert.equal((await first.streamTotals(1)).nextOffset, 2);
  });

  test('an old handle and its follower do not reach the stream that got its id', async (t) => {
    const { schema, first, backUp } = await prepare(t);
    await first.deleteStream(1);
    const objects = temporaryDirectory();
    const coordinator = coordinatorOf({ ...server.options, schema });
    const store = await open({ wal: false, compaction: false, objects: objects.path, coordinator });
    t.after(() => Promise.allSettled([store.close()]).then(() => objects.remove()));
    const restore = await backUp();
    const old = await store.stream('old');
    await restore();
    const streamId = await makeStream(first, 'new');
    await assert.rejects(old.read({ follow: true }).next(), ROLLED_BACK);
    await assert.rejects(old.append('astray'), ROLLED_BACK);
    assert.equal((await first.streamTotals(streamId)).nextOffset, 0);
  });

  test('what was deleted and forgotten is not lost, and a server is examined once', async (t) => {
    const { join, first, backUp } = await prepare(t);
    const address = await addressOf(t);
    const reader = await join({ port: address.port });
    await reader.findStream('a');
    await reader.streamTotals(1);
    await first.deleteStream(1);
    await first.confirmDeleted(await first.objectsToDelete(10));
    assert.equal((await first.expire()).tombstones, 1);
    await backUp().then((restore) => restore());
    await makeStream(first, 'b');
    await reader.findStream('b');
    address.plan(() => 'pass');
    await reader.streamTotals(2);
    assert.equal(address.count, 1);
  });

  test('a loss is noticed among more streams than are remembered', async (t) => {
    const { schema, join, first, backUp } = await prepare(t);
    const count = SIGHTINGS_MAX + 10;
    await makeStream(first, 'empty');
    await server.script(`INSERT INTO ${schema}.streams SELECT copy.* FROM ${schema}.streams AS stream,
        generate_series(3, ${count}) AS id,
        json_populate_record(stream, json_build_object('stream_id', id, 'name', id)) AS copy
      WHERE stream.stream_id = 2; UPDATE ${schema}.counters SET next = ${count + 1} WHERE name = 'stream'`);
    const restore = await backUp();
    const questions = Array.from({ length: count }, (_, index) => ({ streamId: index + 1, fromOffset: 0 }));
    const [early, late] = [await join(), await join()];
    await early.findManyRuns(questions, LIMITS);
    await append(first);
    await late.findManyRuns(questions, LIMITS);
    await restore();
    await append(early);
    await assert.rejects(late.streamTotals(1), ROLLED_BACK);
  });

  for (const lost of ['an inline commit', 'an inline reservation', 'a plain reservation']) {
    test(`the loss of ${lost} shows after inline objects have given up their rows`, async (t) => {
      const { schema, join, first, backUp } = await prepare(t);
      const [other, reader, innocent] = [await join(), await join(), await join()];
      const reserve = async (): Promise<readonly string[]> => (await first.reserveInline(4)).keys;
      const commit = async (writer: SharedCoordinator, keys: readonly string[]): Promise<void> => {
        for (const [index, key] of keys.entries()) {
          const content = { inline: { content: Uint8Array.of(1), answeredKey: keys[index - 1] } };
          await writer.commitObject({ ...sampleCommit(key, [sampleRun(1, 0, 1)], { relative: true }), ...content });
          if (key === early[0]) await innocent.streamTotals(1);
        }
      };
      await first.enableInline();
      const early = await reserve();
      await commit(first, early.slice(0, 2));
      const kept = lost === 'an inline commit' ? await reserve() : undefined;
      const restore = await backUp();
      const seen = lost === 'a plain reservation' ? await reserveKey(first) : (kept ?? (await reserve()))[0];
      await append(other, seen);
      await reader.streamTotals(1);
      await restore();
      if (kept === undefined) await append(first, early[2]);
      await commit(first, (kept ?? (await reserve())).slice(0, 3));
      await first.trim(1, (await first.streamTotals(1)).nextOffset);
      assert.deepEqual(await server.query(`SELECT FROM ${schema}.objects WHERE key = $1`, [early[0]]), []);
      await assert.rejects(reader.streamTotals(1), ROLLED_BACK);
      await innocent.streamTotals(1);
    });
  }

  const noPooler = findPgBouncer() === undefined && 'PgBouncer is not installed: run scripts/install-services';
  test('a pooler does not hide the loss', { skip: noPooler }, async (t) => {
    const { join, backUp } = await prepare(t);
    const pooler = await startPgBouncer(server, { pooled: 'pool_mode=transaction' });
    t.after(() => pooler.stop());
    const pooled = { port: pooler.port, database: 'pooled' };
    const [early, late] = [await join(pooled), await join(pooled)];
    await append(early);
    const restore = await backUp();
    await append(late);
    await restore();
    await append(early);
    await assert.rejects(append(late), ROLLED_BACK);
  });

  test('a standby may be behind until it is promoted, and the former primary is an outage', async (t) => {
    const { join, first } = await prepare(t);
    const address = await addressOf(t);
    const moving = { port: address.port, maxConnections: 1 };
    const [writer, reader, distant] = [await join(moving), await join(moving), await join(moving)];
    await append(writer);
    const key = await reserveKey(first);
    const standby = await server.startStandby();
    t.after(() => standby.stop());
    await standby.script(`ALTER SYSTEM SET primary_conninfo = ''`);
    await standby.halt('fast');
    await standby.restart();
    await append(first, key);
    for (const each of [reader, distant]) assert.equal((await each.streamTotals(1)).nextOffset, 3);
    await move(address, reader, standby);
    assert.equal((await reader.streamTotals(1)).nextOffset, 2);
    await standby.promote();
    await assert.rejects(reader.streamTotals(1), ROLLED_BACK);

    await move(address, writer, standby);
    await append(writer);
    await move(address, writer, server);
    await assert.rejects(append(writer), { code: 'ERR_MILLRACE_UNAVAILABLE', message: /taken over/ });
    address.target = standby.options.port;
    await append(writer);

    const next = await standby.startStandby();
    t.after(() => next.stop());
    await move(address, distant, next);
    await assert.rejects(distant.streamTotals(1), ROLLED_BACK);
  });
});
