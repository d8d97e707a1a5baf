/** The rows that the server reads for polls, and that kept answers hide no change. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import type pg from 'pg';
import { systemTimers, type Timers } from '../../../src/base/timers.ts';
import { type Coordinator, ONE_RUN } from '../../../src/coordinator/coordinator.ts';
import { BLOCK, NOTE_BLOCKS_MAX } from '../../../src/backends/postgres/change-notes.ts';
import { Session } from '../../../src/backends/postgres/session.ts';
import type { OpenOptions, Store, StreamOptions } from '../../../src/index.ts';
import { serveKafka } from '../../../src/products/kafka/listener.ts';
import { postgres } from '../../../src/postgres.ts';
import { serve } from '../../../src/server.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { Subject } from '../../kafka/commits/subject.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { Followed } from '../../support/followed.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, fromVersion, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { numbered } from '../../support/test-store.ts';

const found = findPostgres();
const DAY = 86_400_000;
const STREAMS = 300;
const KINDS: readonly StreamOptions[] = [
  { retention: { maxAge: DAY, deleteWhenEmpty: true }, deletionDeadline: DAY },
  { retention: { maxAge: DAY, maxBytes: 1 }, cleanup: 'compact' },
];

describe('polls of a store in PostgreSQL', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  let admin: pg.Client;
  before(async () => {
    assert.ok('bin' in found);
    // Plans as for large tables.
    server = await PostgresServer.start(found.bin, { enable_seqscan: 'off', jit: 'off', autovacuum: 'off' });
    admin = await server.connect();
  });
  after(() => admin.end().then(() => server.stop()));

  /** Returns what counts the rows that the server reads of the tables while some work runs. */
  const rowCounter = (
    t: TestContext,
    schema: string,
    tables: string,
  ): ((work: () => Promise<unknown>) => Promise<number>) => {
    const rollBack = Reflect.get(Session.prototype, 'rollBack');
    // Every operation ends with this call. The server would otherwise report its counts seconds later.
    t.mock.method(Session.prototype, 'rollBack', async function (this: Session) {
      await rollBack.call(this);
      await this.script('SELECT pg_stat_force_next_flush()');
    });
    const text = `SELECT sum(pg_stat_get_tuples_returned(oid))::int AS rows FROM pg_class
      WHERE relnamespace = '${schema}'::regnamespace AND relname ~ '^(${tables})'`;
    const total = async (): Promise<number> => (await admin.query<{ rows: number }>(text)).rows[0]!.rows;
    return async (work) => {
      const earlier = await total();
      await work();
      return (await total()) - earlier;
    };
  };
  const openCoordinator = async (t: TestContext, schema: string): Promise<Coordinator> => {
    const coordinator = await openOn(server, { schema });
    atEnd(t, () => coordinator.close());
    return coordinator;
  };

  test(
    'a round of every timer reads fewer rows than there are streams, and still notices changes',
    fromVersion(15),
    async (t) => {
      const [schema, directory] = [newSchema(), temporaryDirectory()];
      atEnd(t, () => directory.remove());
      const ticks = new Set<() => void>();
      const timers: Timers = { ...systemTimers, every: (_, tick) => (ticks.add(tick), () => ticks.delete(tick)) };
      const tickUntil = (what: string, isDone: () => boolean): Promise<void> =>
        until(what, async () => (ticks.forEach((tick) => tick()), isDone()));
      const join = async (options: Partial<OpenOptions>): Promise<Store> => {
        const place = {
          objects: directory.path,
          coordinator: postgres({ ...server.options, schema, maxConnections: 2 }),
        };
        const store = await openIn({ ...systemEnvironment, timers }, { wal: false, ...place, ...options });
        atEnd(t, () => store.close());
        return store;
      };
      const writer = await join({ diskless: { inline: true }, compaction: { interval: 100 } });
      await writer.feed('all', { prefix: 's' });
      const names = numbered(STREAMS, 's');
      const written = await Promise.all(
        names.map((name, at) => writer.stream(name, { ifNew: KINDS[at % KINDS.length] ?? {} })),
      );
      const batch = writer.batch();
      for (const stream of written) batch.append(stream, [{ key: 'k', value: 'first' }]).storeOffset(stream, 'c', 0);
      await batch.commit();
      const reader = await join({ readOnly: true });
      const read = await Promise.all(names.map((name) => reader.stream(name)));
      const followers = read.map((stream) => new Followed(stream, { from: 1 }));
      const fed = (await reader.feed('all')).read({ from: STREAMS, follow: true })[Symbol.asyncIterator]().next();
      const local = { host: '127.0.0.1', port: 0 };
      const http = await serve(reader, local);
      atEnd(t, () => http.close());
      await serveKafka(writer, local);
      await serveKafka(writer, { ...local, leaseDuration: 2_000 });
      const lease = await writer.stream('@kafka-lease');

      const rowsOf = rowCounter(t, schema, 'streams|runs|objects|inline|consumer|publisher|feed_pages');
      const tasks = ['compaction', 'housekeeping', 'expiry', 'space', 'journals', 'refresh', 'settings', 'statistics'];
      const round = async (): Promise<void> => {
        await lease.configure({ metadata: { ...lease.config.metadata, renewals: Date.now() } });
        await reader.freshMetrics();
        const since = Date.now();
        const haveRun = (store: Store, wanted: string[]): boolean =>
          wanted.every((name) => (store.stats().background?.[name]?.lastSuccessAt ?? 0) > since);
        await tickUntil('a round', () => haveRun(writer, tasks) && haveRun(reader, tasks.slice(-3)));
      };
      const counts: number[] = [];
      // The first rounds merge, and learn what there is.
      while (counts.length < 3 || Math.max(...counts.slice(-3)) >= STREAMS) {
        assert.ok(counts.push(await rowsOf(round)) < 30, `rows read in each round: ${counts.join()}`);
      }
      t.diagnostic(`rows read in each round: ${counts.join()}`);

      await written[7]!.configure({ metadata: { owner: 'ann' } });
      await written[8]!.append('second');
      await tickUntil('the news', () => read[7]!.config.metadata !== undefined && followers[8]!.values.length === 1);
      assert.equal((await fed).done, false);
      await until('the lag', async () => (await reader.freshMetrics()).includes('{stream="s8",consumer="c"} 1'));
    },
  );

  test('the sweep of Kafka commits looks their topics up again only after a change', async (t) => {
    const directory = temporaryDirectory();
    atEnd(t, () => directory.remove());
    const coordinator = postgres({ ...server.options, schema: newSchema() });
    const subject = new Subject(t);
    subject.store = await openIn(systemEnvironment, { wal: false, objects: directory.path, coordinator });
    atEnd(t, () => subject.store.close());
    await subject.store.stream('t');
    await subject.restart();
    assert.equal(await subject.commit('g', 0), 0);
    const { mock } = t.mock.method(subject.parts.topics, 'find');
    for (let sweeps = 0; sweeps < 6; sweeps += 1) await subject.pass(60_000);
    assert.ok(mock.callCount() <= 2);
    await subject.store.deleteStream('t');
    await subject.pass(60_000);
    assert.deepEqual([...subject.store.externalConsumers.source!.streamIds()], []);
  });

  test('after a change, polls read only its blocks and answer as a new process does', fromVersion(15), async (t) => {
    const schema = newSchema();
    const [writer, watcher] = [await openCoordinator(t, schema), await openCoordinator(t, schema)];
    const rowsOf = rowCounter(t, schema, 'streams|runs|objects');
    const retention = { maxAge: DAY, maxBytes: 1 };
    const ids = await Promise.all(numbered(2_060).map((name) => makeStream(writer, name, { retention })));
    const fresh = { firstTimestamp: Date.now(), lastTimestamp: Date.now() };
    await commitRuns(
      writer,
      ids.slice(0, 100).map((id) => sampleRun(id, 0, 2, fresh)),
    );
    await writer.reserveObjects(1_000);
    const questions = ids
      .slice(100)
      .map((streamId) => ({ streamId, fromOffset: 0, unless: { firstOffset: 0, epoch: 0 } }));
    const poll = async (coordinator: Coordinator): Promise<unknown> => [
      { ...(await coordinator.stats()), now: 0 },
      await coordinator.listObjects({ state: 'committed' }),
      await coordinator.dueStreams('runs'),
      await coordinator.dueStreams('records'),
      await coordinator.oversizedStreams(),
      (await coordinator.cutStamps()).map(({ from, stamp }) => [from, stamp]),
      (await coordinator.streamRules()).shortestDeadline,
      await coordinator.findManyRuns(questions, ONE_RUN),
    ];
    assert.ok((await rowsOf(() => poll(watcher))) > 10_000);
    const changes = {
      append: () => commitRuns(writer, [sampleRun(2_050, 0, 2)]),
      'second run': () => commitRuns(writer, [sampleRun(63, 2, 1, fresh)]),
      cut: () => writer.trim(64, 1),
      trim: () => writer.trim(63, 2),
      creation: () => makeStream(writer, 'new', { deletionDeadline: DAY }),
      settings: () => writer.configureStream(2_050, (config) => ({ ...config, retention: {} })),
      deletion: () => writer.deleteStream(2_050),
    };
    for (const [name, change] of Object.entries(changes)) {
      await change();
      const rows = await rowsOf(() => poll(watcher));
      assert.ok(rows < 600, `${name}: ${rows} rows`);
      assert.deepEqual(await poll(watcher), await poll(await openCoordinator(t, schema)), name);
    }
  });

  test('a tombstone that goes with an inline object of another block leaves the counts', async (t) => {
    const [schema, directory] = [newSchema(), temporaryDirectory()];
    atEnd(t, () => directory.remove());
    const coordinator = postgres({ ...server.options, schema });
    const options = { wal: false, objects: directory.path, diskless: { inline: true }, compaction: false } as const;
    const store = await openIn(systemEnvironment, { ...options, coordinator });
    atEnd(t, () => store.close());
    const [stream, watcher] = [await store.stream('s'), await openCoordinator(t, schema)];
    await stream.append('first');
    await stream.append('second');
    await admin.query(`UPDATE ${schema}.inline_objects SET answered = 100001; UPDATE ${schema}.clock SET now = now;
      INSERT INTO ${schema}.objects VALUES (100001, 'far', 'gone', ${Date.now()}, 0, 0, '', 0, 0, 0, 0, 0, 0)`);
    assert.equal((await watcher.stats()).objects.gone, 1);
    await stream.trim(2);
    assert.equal((await watcher.stats()).objects.gone, 2);
  });

  test('a list is of one moment, although the store changes while its blocks are read', async (t) => {
    const schema = newSchema();
    const coordinator = await openCoordinator(t, schema);
    const list = async (): Promise<number> => (await coordinator.listObjects({ state: 'committed' })).length;
    const streamId = await makeStream(coordinator, 's');
    await commitRuns(coordinator, [sampleRun(streamId, 0, 1)]);
    await coordinator.reserveObjects(2 * BLOCK);
    await list();
    await commitRuns(coordinator, [sampleRun(streamId, 1, 1)]);
    const { mock } = t.mock.method(
      Session.prototype,
      'list',
      async function (this: Session, ...args: Parameters<Session['list']>) {
        mock.restore();
        await coordinator.deleteStream(streamId);
        return this.list(...args);
      },
    );
    assert.deepEqual([await list(), await list()], [2, 0]);
  });

  test('changes show whose notes were overwritten or too large', async (t) => {
    const schema = newSchema();
    const coordinator = await openCoordinator(t, schema);
    const counted = async (): Promise<number> => (await coordinator.stats()).objects.reserved;
    await admin.query(`ALTER SEQUENCE ${schema}.change_notes_place_seq MAXVALUE 2`);
    assert.equal(await counted(), 0);
    for (let count = 0; count < 4; count += 1) await coordinator.reserveObjects(BLOCK);
    assert.equal(await counted(), 4 * BLOCK);
    await admin.query(`INSERT INTO ${schema}.objects
      SELECT number * ${BLOCK}, 'segments/' || lpad((number * ${BLOCK})::text, 16, '0') || '-000000000000.seg',
        'reserved', 1, 0, 0, '', 0, 0, 0, 0, 0, 0
      FROM generate_series(10, ${10 + NOTE_BLOCKS_MAX}) AS number; UPDATE ${schema}.clock SET now = now`);
    assert.equal(await counted(), 4 * BLOCK + NOTE_BLOCKS_MAX + 1);
    await coordinator.expire();
    assert.equal(await counted(), 4 * BLOCK);
  });

  test("an application's table named changes is left alone", async (t) => {
    const schema = newSchema();
    await admin.query(`CREATE SCHEMA ${schema}; CREATE TABLE ${schema}.changes (id serial, what text)`);
    const coordinator = await openCoordinator(t, schema);
    assert.equal((await coordinator.stats()).streams, 0);
    await makeStream(coordinator, 's');
    assert.equal((await coordinator.stats()).streams, 1);
  });

  test('table privileges suffice to write notes', async (t) => {
    const schema = newSchema();
    const owner = await openCoordinator(t, schema);
    await admin.query(`CREATE ROLE ${schema} LOGIN PASSWORD 'word'; GRANT USAGE ON SCHEMA ${schema} TO ${schema};
      GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA ${schema} TO ${schema}`);
    const role = await openOn(server, { schema, user: schema, password: 'word', migrate: false });
    atEnd(t, () => role.close());
    await makeStream(role, 'a');
    const notes = await admin.query(`SELECT FROM ${schema}.change_notes WHERE created <> '{}'`);
    assert.deepEqual([(await owner.stats()).streams, notes.rowCount], [1, 1]);
  });

  test('a standby that has replayed the creation of the table takes notes once it is promoted', async (t) => {
    const [schema, standby] = [newSchema(), await server.startStandby()];
    atEnd(t, () => standby.stop());
    await openCoordinator(t, schema);
    const replayed = `SELECT WHERE to_regclass('${schema}.change_notes') IS NOT NULL`;
    await until('the replay', async () => (await standby.query(replayed)).length === 1);
    await standby.promote();
    const coordinator = await openOn(standby, { schema });
    atEnd(t, () => coordinator.close());
    await makeStream(coordinator, 's');
    assert.equal((await standby.query(`SELECT FROM ${schema}.change_notes WHERE created <> '{}'`)).length, 1);
  });

  test('a note does not skip the change for whose row of the clock it has waited', async (t) => {
    const schema = newSchema();
    const coordinator = await openCoordinator(t, schema);
    await coordinator.reserveObjects(1);
    await admin.query(`BEGIN; UPDATE ${schema}.clock SET now = now`);
    const { rows: held } = await admin.query(`SELECT DISTINCT xmin::text AS writer FROM ${schema}.clock`);
    const reserving = coordinator.reserveObjects(1);
    await until('the wait', async () => (await admin.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount === 1);
    await Promise.all([admin.query('COMMIT'), reserving]);
    const text = `SELECT (previous & 4294967295)::text AS writer FROM ${schema}.change_notes
      ORDER BY place DESC LIMIT 1`;
    assert.deepEqual((await admin.query(text)).rows, held);
  });

  test('a change without a note shows, also behind one that leaves the streams alone', async (t) => {
    const schema = newSchema();
    const coordinator = await openCoordinator(t, schema);
    const ids = await Promise.all(numbered(20).map((name) => makeStream(coordinator, name)));
    const questions = ids.map((streamId) => ({ streamId, fromOffset: 0, unless: { firstOffset: 0, epoch: 0 } }));
    const look = async (): Promise<number[]> => [
      (await coordinator.stats()).streams,
      (await coordinator.findManyRuns(questions, ONE_RUN)).indexOf('gone'),
    ];
    await coordinator.reserveObjects(1);
    assert.deepEqual(await look(), [20, -1]);
    await admin.query(
      `DELETE FROM ${schema}.streams WHERE stream_id = 5; UPDATE ${schema}.clock SET now = now WHERE now > 1`,
    );
    await coordinator.reserveObjects(1);
    assert.deepEqual(
      [await look(), await look()],
      [
        [19, 4],
        [19, 4],
      ],
    );
  });

  test('streams become due by time alone, and none is due for a newest run that must stay', async (t) => {
    const schema = newSchema();
    const coordinator = await openCoordinator(t, schema);
    const start = Date.now() + DAY;
    const at = (first: number, last: number) => ({ firstTimestamp: start + first, lastTimestamp: start + last });
    for (const name of ['plain', 'future', 'bare']) await makeStream(coordinator, name, { retention: { maxAge: 100 } });
    await commitRuns(coordinator, [
      sampleRun(1, 0, 2, at(0, 10)),
      sampleRun(2, 0, 1, at(DAY, DAY)),
      sampleRun(2, 1, 1, at(150, 150)),
      sampleRun(3, 0, 1, { records: 0, userBytes: 0, firstTimestamp: 0, lastTimestamp: 0 }),
    ]);
    const expected = [
      [100, '', ''],
      [101, '1', ''],
      [111, '1', '1'],
      [250, '1', '1'],
      [251, '1,2', '1'],
      [0, '', ''],
    ] as const;
    for (const [time, ...due] of expected) {
      await admin.query(
        `CREATE OR REPLACE FUNCTION ${schema}.wall_clock() RETURNS bigint LANGUAGE sql AS 'SELECT ${start + time}'`,
      );
      const answers = [await coordinator.dueStreams('records'), await coordinator.dueStreams('runs')];
      assert.deepEqual(answers.map(String), due, `at ${time}`);
    }
  });
});
