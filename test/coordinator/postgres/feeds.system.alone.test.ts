/** Feeds in PostgreSQL: the locks, and servers that lack what a reader has seen. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import pg from 'pg';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import type { PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { FEEDS_PER_STREAM_MAX } from '../../../src/limits/limits.ts';
import { readEntries } from '../../../src/record/feed-page.ts';
import {
  commitRuns,
  makeStream,
  reserveKey,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { turnBack } from '../../support/postgres-old-schemas.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

type Process = Coordinator;

const programs = findPostgres();
const ROLLED_BACK = { code: 'ERR_MILLRACE_REFUSED', details: { reason: 'rolled back' } };
const BEHIND = { code: 'ERR_MILLRACE_UNAVAILABLE', details: { reason: 'standby behind' } };
/** A transaction keeps its place in the queue for a lock. */
const PATIENT = { lockTimeout: 200_000, statementTimeout: 200_000, idleTransactionTimeout: 800_000 };

let server: PostgresServer;

async function append(process: Process, streamIds: readonly number[], key?: string): Promise<void> {
  const runs = streamIds.map((streamId) => sampleRun(streamId, 0, 1));
  await process.commitObject(sampleCommit(key ?? (await reserveKey(process)), runs, { relative: true }));
}

async function declare(process: Process, name: string = 'f', prefix: string = 'a'): Promise<number> {
  return (await process.declareFeed(name, prefix)).streamId;
}

/** `stream:offset` for each position. */
async function journalOf(process: Process, feed: number): Promise<string[]> {
  const records: string[] = [];
  const add = (streamId: number, first: number, count: number): void => {
    for (let offset = first; offset < first + count; offset += 1) records.push(`${streamId}:${offset}`);
  };
  for (const { bytes, nextPosition } of (await process.feedJournal(feed, 0, Infinity)).pages) {
    readEntries(bytes, { add });
    assert.equal(records.length, nextPosition);
  }
  return records;
}

function waiting(count: number): Promise<void> {
  const text = 'SELECT FROM pg_locks WHERE NOT granted';
  return until(`${count} waits for locks`, async () => (await server.query(text)).length === count);
}

/** A schema without feeds, whose streams 1 to 3 are `a1`, `a2` and `b`. */
async function prepare(t: TestContext) {
  const schema = newSchema();
  const join = async (options?: PostgresOptions): Promise<Process> => {
    const process = await openOn(server, { schema, maxConnections: 1, ...PATIENT, ...options });
    atEnd(t, () => process.close());
    return process;
  };
  /** Returns the commit of a transaction that has run `text`. */
  const hold = async (text: string): Promise<(last?: string) => Promise<unknown>> => {
    const client = await server.connect();
    atEnd(t, () => client.end());
    await client.query(`BEGIN; SET LOCAL search_path = ${schema}; ${text}`);
    return (last = '') => client.query(`${last}; COMMIT`);
  };
  const backUp = async (): Promise<() => Promise<void>> => {
    const dump = await server.dump(schema);
    return () => server.script(`DROP SCHEMA ${schema} CASCADE; ${dump}`);
  };
  const first = await join();
  for (const name of ['a1', 'a2', 'b']) await makeStream(first, name);
  return { schema, join, hold, backUp, first };
}

describe('feeds in PostgreSQL', { skip: 'missing' in programs && programs.missing }, () => {
  before(async () => {
    if ('bin' in programs) server = await PostgresServer.start(programs.bin);
  });
  after(() => server.stop());

  test('a role that may only use the tables declares a feed, and deletes it with its journal', async (t) => {
    const { schema, join, first } = await prepare(t);
    await server.script(`CREATE ROLE ${schema} LOGIN PASSWORD 'word'; GRANT USAGE ON SCHEMA ${schema} TO ${schema};
      GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA ${schema} TO ${schema}`);
    const [role, careful] = [await join({ user: schema, password: 'word' }), await join({ migrate: false })];
    await assert.rejects(declare(first, 'f', '\ud83d'), { code: 'ERR_MILLRACE_INVALID_ARGUMENT' });
    await assert.rejects(first.feedJournal(1, 0, 1), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
    assert.deepEqual([await first.journalSizes(), await first.streams({ prefix: 'feed/' })], [[], []]);
    assert.deepEqual(await Promise.all([first, await join()].map((process) => declare(process))), [4, 4]);
    await server.script(`CREATE PUBLICATION ${schema} FOR TABLE ${schema}.feeds, ${schema}.feed_pages`);
    await append(role, [1, 3]);
    assert.deepEqual(await journalOf(careful, 4), ['1:0']);
    assert.deepEqual(await journalOf(role, await declare(role, 'all', '')), ['1:0', '3:0']);
    assert.equal(await role.deleteStream(4), true);
    for (const table of ['feeds', 'feed_pages'])
      assert.deepEqual(await server.query(`SELECT FROM ${schema}.${table} WHERE stream_id = 4`), []);
    assert.deepEqual([(await first.stats()).streams, await first.verify()], [3, []]);
  });

  test('of two declarations that wait side by side, only one gets the last place', async (t) => {
    const { join, hold, first } = await prepare(t);
    const second = await join();
    for (let count = 1; count < FEEDS_PER_STREAM_MAX; count += 1) await declare(first, `f${count}`);
    const release = await hold('SELECT FROM streams WHERE stream_id = 1 FOR UPDATE');
    const won = declare(first, 'won');
    await waiting(1);
    const lost = assert.rejects(declare(second, 'lost'), { code: 'ERR_MILLRACE_TOO_MANY_STREAMS' });
    await waiting(2);
    await release();
    await lost;
    assert.equal(await declare(second, 'won'), await won);
    assert.equal((await second.streams({ prefix: 'feed/' })).length, FEEDS_PER_STREAM_MAX);
    assert.deepEqual(await second.verify(), []);
  });

  test('a prepared commit that waited for the lock of a migration sees the feed', async (t) => {
    const { hold, first } = await prepare(t);
    await append(first, [3]);
    const key = await reserveKey(first);
    const release = await hold('LOCK schema_versions');
    const appended = append(first, [1], key);
    await waiting(1);
    await release(`INSERT INTO feeds VALUES (2, 'a', 1, 0, NULL, 1)`);
    await appended;
    assert.deepEqual(await journalOf(first, 2), ['1:0']);
  });

  test('a commit takes two round trips, its repetition adds nothing, and a poll takes one', async (t) => {
    const { join, first } = await prepare(t);
    const feed = await declare(await join());
    const key = await reserveKey(first);
    const { mock } = t.mock.method(pg.Client.prototype, 'query');
    await append(first, [1, 2, 3], key);
    assert.equal(mock.callCount(), 2);
    assert.deepEqual(await first.feedJournal(feed, 0, 0), { firstPosition: 0, nextPosition: 2, pages: [] });
    assert.equal(mock.callCount(), 3);
    await append(first, [1, 2, 3], key);
    assert.deepEqual(await journalOf(first, feed), ['1:0', '2:0']);
  });

  test('a prefix is no pattern, and no index is in a feed', async (t) => {
    const { first } = await prepare(t);
    const prefixes = ['%', '_', 'a_', '\\', "'$1", 'é', 'e\u0301', '🐎', 'A', 'feed'];
    const ids = [];
    for (const prefix of prefixes) ids.push(await makeStream(first, `${prefix}x`));
    await append(first, [1, ...ids]);
    await commitRuns(first, [sampleRun(await declare(first, 'moved', 'a1'), 0, 1)]);
    const feeds = [];
    for (const prefix of prefixes) feeds.push(await declare(first, prefix, prefix));
    await append(first, [1, ...ids]);
    for (const [at, id] of ids.entries()) assert.deepEqual(await journalOf(first, feeds[at]!), [`${id}:0`, `${id}:1`]);
    assert.deepEqual(await first.verify(), []);
  });

  test('commits and creations on either side of a declaration are in the feed once', async (t) => {
    const { join, hold, first } = await prepare(t);
    await declare(first, 'other', 'z');
    const [early, late, creator, declarer] = [await join(), await join(), await join(), await join()];
    const key = await reserveKey(early);
    const release = await hold('SELECT FROM objects FOR UPDATE');
    const calls = [append(early, [2], key)];
    await waiting(1);
    const feed = declare(declarer);
    await waiting(2);
    calls.push(
      append(late, [1]),
      makeStream(creator, 'a3').then(async (id) => (await calls[1], append(creator, [id]))),
    );
    await waiting(4);
    await append(first, [3]);
    await release();
    await Promise.all(calls);
    assert.deepEqual(await journalOf(first, await feed), ['2:0', '1:0', '6:0']);
  });

  test('a locked feed holds up only its own commits, which outlast its deletion', async (t) => {
    const { join, hold, first } = await prepare(t);
    const [feed, other] = [await declare(first), await join()];
    await append(first, [1]);
    const release = await hold('SELECT FROM feeds FOR UPDATE');
    const appended = append(other, [2]);
    await waiting(1);
    await append(first, [3]);
    await first.storeOffsets(feed, new Map([['c', 0]]));
    await assert.rejects(first.storeOffsets(feed, new Map([['c', 1]])), { code: 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE' });
    await release(`DELETE FROM streams WHERE stream_id = ${feed}; DELETE FROM feeds`);
    await appended;
    assert.deepEqual([(await first.streamTotals(2)).nextOffset, await first.journalSizes()], [1, []]);
  });

  test('commits, moves, declarations and deletions never deadlock', async (t) => {
    const { join, first } = await prepare(t);
    const all = await declare(first, 'all', '');
    const { mock } = t.mock.method(pg.Client.prototype, 'query');
    const churn = async (process: Process, name: string): Promise<void> => {
      const feed = await declare(process, name, name);
      await commitRuns(process, [sampleRun(feed, 0, (await process.feedJournal(feed, 0, 0)).nextPosition)]);
      await process.deleteStream(feed);
    };
    const works: ((process: Process, round: number) => Promise<void>)[] = [
      (process) => append(process, [3, 1]),
      (process) => append(process, [2]),
      async (process, round) => append(process, [await makeStream(process, `b${round}`), 2]),
      (process) => churn(process, 'a'),
      (process) => churn(process, 'b'),
    ];
    await Promise.all(
      works.map(async (work) => {
        const process = await join();
        for (let round = 0; round < 20; round += 1) await work(process, round);
      }),
    );
    // A transaction that the server had ended would have been repeated, so look at every message.
    await Promise.all(mock.calls.map(({ result }) => Promise.resolve(result)));
    const records = await journalOf(first, all);
    assert.deepEqual([records.length, new Set(records).size, await first.verify()], [100, 100, []]);
  });

  test('a declaration and a commit take more streams than fit in one statement', async (t) => {
    const { schema, first } = await prepare(t);
    const ids = Array.from({ length: 2_500 }, (_, index) => 4 + index);
    await server.script(`UPDATE ${schema}.counters SET next = 2504 WHERE name = 'stream';
      INSERT INTO ${schema}.streams SELECT id, 'a' || id, config, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0
      FROM ${schema}.streams, generate_series(4, 2503) AS id WHERE stream_id = 1`);
    await append(first, ids);
    const feed = await declare(first);
    await append(first, ids);
    assert.deepEqual(
      await journalOf(first, feed),
      [0, 1].flatMap((offset) => ids.map((id) => `${id}:${offset}`)),
    );
  });

  test('verify finds corrupt and missing pages, a changed prefix and a feed without an index', async (t) => {
    const { schema, first } = await prepare(t);
    await declare(first);
    for (let count = 0; count < 4; count += 1) await append(first, [1]);
    await server.script(`SET search_path = ${schema}; DELETE FROM feed_pages WHERE next_position IN (2, 4);
      UPDATE feed_pages SET entries = 'x' WHERE next_position = 1; UPDATE feeds SET prefix = 'b';
      INSERT INTO feeds VALUES (9, 'z', 1, 0, NULL, 1)`);
    assert.deepEqual(await first.verify(), [
      'stream 4: is an index without a feed of its prefix',
      'feed 9: has no index',
      'feed 4: ends at 4, its pages at 3',
      'feed 4: its journal does not cover the positions 0 to 1',
      'feed 4: its journal does not cover the positions 1 to 3',
    ]);
  });

  test('whoever saw a position that went to another record is refused, and nobody else', async (t) => {
    const { join, backUp, first } = await prepare(t);
    const [feed, early, late] = [await declare(first), await join(), await join()];
    await append(first, [1]);
    await journalOf(early, feed);
    const restore = await backUp();
    await append(await join(), [1]);
    await journalOf(late, feed);
    await restore();
    await append(await join(), [2]);
    await assert.rejects(journalOf(late, feed), ROLLED_BACK);
    assert.deepEqual(await journalOf(early, feed), ['1:0', '2:0']);
  });

  test('a lost declaration refuses its readers, also once it is repeated, and other writers go on', async (t) => {
    const { join, backUp, first } = await prepare(t);
    const key = await reserveKey(first);
    const restore = await backUp();
    const [feed, one, other] = [await declare(await join()), await join(), await join()];
    for (const reader of [one, other]) await journalOf(reader, feed);
    await first.journalSizes();
    await restore();
    await assert.rejects(journalOf(one, feed), ROLLED_BACK);
    await append(first, [1], key);
    assert.equal(await declare(first), feed);
    await assert.rejects(journalOf(other, feed), ROLLED_BACK);
  });

  test('a standby that lacks a position, or the upgrade, is an outage', async (t) => {
    const [grown, upgraded] = [await prepare(t), await prepare(t)];
    const feed = await declare(grown.first);
    await server.script(turnBack(upgraded.schema, 3));
    const standby = await server.startStandby();
    atEnd(t, () => standby.stop());
    await standby.script('SELECT pg_wal_replay_pause()');
    await declare(await upgraded.join());
    const readers: Process[] = [];
    for (const { join } of [grown, upgraded]) {
      await append(await join(), [1]);
      const address = new PostgresProxy(server.options.port);
      await address.listen();
      atEnd(t, () => address.close());
      const reader = await join({ port: address.port });
      await journalOf(reader, feed);
      address.target = standby.options.port;
      address.plan(() => 'cutBefore');
      await assert.rejects(reader.streams(), { code: 'ERR_MILLRACE_UNAVAILABLE' });
      address.plan(() => 'pass');
      await assert.rejects(reader.feedJournal(feed, 1, 0), BEHIND);
      readers.push(reader);
    }
    await standby.script('SELECT pg_wal_replay_resume()');
    for (const reader of readers) {
      await until('the replay', () => reader.feedJournal(feed, 1, 0).then(Boolean, () => false));
      assert.deepEqual(await journalOf(reader, feed), ['1:0']);
    }
  });
});
