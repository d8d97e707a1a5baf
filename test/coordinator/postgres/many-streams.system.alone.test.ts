/** A store with more runs than one step of a job takes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAGE_ROWS, Session } from '../../../src/backends/postgres/session.ts';
import { open } from '../../../src/index.ts';
import { postgres } from '../../../src/postgres.ts';
import { newSchema } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { collect } from '../../support/test-store.ts';

const STREAMS = 2_100;
const ROUNDS = ['0', '1', '2', '3'];

const found = findPostgres();
const skip = 'missing' in found ? found.missing : false;

test('a store in PostgreSQL merges and compacts keys in steps of few statements', { skip }, async (t) => {
  assert.ok('bin' in found);
  const [server, directory, schema] = [await PostgresServer.start(found.bin), temporaryDirectory(), newSchema()];
  const coordinator = postgres({ ...server.options, schema });
  const store = await open({ wal: false, coordinator, objects: directory.path, compaction: false });
  t.after(() =>
    store
      .close()
      .finally(() => server.stop())
      .finally(() => directory.remove()),
  );
  // Copies of a row, since each creation would be a transaction.
  await store.stream('s1');
  await server.query(`
    INSERT INTO ${schema}.streams SELECT copy.* FROM ${schema}.streams AS model, generate_series(2, ${STREAMS}) AS id,
      json_populate_record(model, json_build_object('stream_id', id, 'name', 's' || id)) AS copy;
    UPDATE ${schema}.counters SET next = ${STREAMS + 1} WHERE name = 'stream'`);
  const streams = [];
  for (let id = 1; id <= STREAMS; id += 1) streams.push(await store.stream(`s${id}`));
  const script = t.mock.method(Session.prototype, 'script');
  for (const [cleanup, kind, kept] of [
    ['delete', 'merge', ROUNDS],
    ['compact', 'keyCompaction', ['3']],
  ] as const) {
    await server.query(`UPDATE ${schema}.streams SET config = config || '{"cleanup": "${cleanup}"}'`);
    await server.query(`UPDATE ${schema}.clock SET now = now`);
    for (const value of ROUNDS) await Promise.all(streams.map((stream) => stream.append(value, { key: 'k' })));
    script.mock.resetCalls();
    await store.compact({ force: true });
    const { calls } = script.mock;
    const steps = calls.filter(({ arguments: [text] }) => /finished_jobs" WHERE job_id = ANY \(E'{\d/.test(text));
    assert.ok(steps.length >= 2 && store.stats().compaction!.jobs[kind] > 0, `${steps.length} steps of ${kind}`);
    assert.ok(calls.length < STREAMS / 2, `${calls.length} statements`);
    assert.ok(
      calls.some(({ arguments: [text] }) => text === 'SELECT'),
      'pauses keep the transaction alive',
    );
    // The renewal of a lease may time out behind a long commit of its job, and is then tried again.
    for (const { result } of calls) assert.ok((await result!.catch(() => [])).length <= PAGE_ROWS + 1);
    assert.equal(store.stats().objects.runs, STREAMS);
    for (const stream of streams.filter((_, index) => index % 50 === 49)) {
      assert.deepEqual(
        (await collect(stream.read({ from: 'first' }))).map(({ value }) => String(value)),
        kept,
      );
    }
  }
  assert.equal((await store.streams()).length, STREAMS);
  assert.deepEqual((await store.verify()).problems, []);
});
