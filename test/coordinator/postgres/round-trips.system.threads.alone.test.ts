/** How many round trips a commit takes, and when a process stops relying on what it remembers. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import pg from 'pg';
import { KNOWN_REFERENCES_MAX, KNOWN_ROWS_MAX, QUIET_COMMITS } from '../../../src/backends/postgres/known-streams.ts';
import type { PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { Session } from '../../../src/backends/postgres/session.ts';
import type { CommitRun } from '../../../src/coordinator/coordinator.ts';
import {
  allRuns,
  makeStream,
  mergedOutput,
  PLAIN,
  reserveKey,
  sampleBatches,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { findPgBouncer, startPgBouncer } from '../../support/pgbouncer.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { PostgresProxy } from '../../support/postgres-proxy.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { countRoundTrips } from '../../support/round-trips.ts';

const found = findPostgres();
const trips = countRoundTrips(pg);
const times = (count: number, value: number): number[] => Array<number>(count).fill(value);
const published = (streamId: number, id: number, ...references: string[]): CommitRun => ({
  ...sampleRun(streamId, 0, 1),
  publishers: references.map((reference) => ({
    reference,
    previousId: undefined,
    firstId: id,
    publishingId: id,
    offset: 0,
  })),
});

describe('the round trips of a commit', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    assert.ok('bin' in found);
    server = await PostgresServer.start(found.bin);
  });
  after(() => server.stop());

  /** A process. Each of its commits returns how many round trips it took. */
  async function join(t: TestContext, schema: string, options?: PostgresOptions) {
    const coordinator = await openOn(server, { schema, ...options });
    atEnd(t, () => coordinator.close());
    const counted = async (commit: (key: string) => Promise<unknown>): Promise<number> => {
      const key = await reserveKey(coordinator);
      const before = trips.count;
      await commit(key);
      return trips.count - before;
    };
    const commit = (...runs: CommitRun[]) =>
      counted((key) => coordinator.commitObject(sampleCommit(key, runs, { relative: true })));
    const append = (...ids: number[]) => commit(...ids.map((streamId) => sampleRun(streamId, 0, 1)));
    const store = (streamId: number, references: readonly string[]) => {
      const offsets = new Map(references.map((reference) => [reference, 0]));
      return counted((key) =>
        coordinator.commitBatches(sampleBatches(key, [sampleRun(streamId, 0, 1)], [[{ streamId, run: 0, offsets }]])),
      );
    };
    return { coordinator, counted, commit, append, store };
  }

  /** With the streams 1 to 3. */
  async function start(t: TestContext, options?: PostgresOptions) {
    const schema = newSchema();
    const [one, other] = [await join(t, schema, options), await join(t, schema, options)];
    for (const name of ['a', 'b', 'c']) await makeStream(one.coordinator, name);
    return { schema, one, other };
  }

  async function repeat(count: number, action: () => Promise<number>): Promise<number[]> {
    const results = [];
    while (results.length < count) results.push(await action());
    return results;
  }

  for (const isPooled of [false, true]) {
    const skip = isPooled && findPgBouncer() === undefined && 'PgBouncer is not installed';
    const where = isPooled ? 'behind PgBouncer' : 'on a direct connection';
    test(`appends, publishers, batches and feeds take one ${where}`, { skip }, async (t) => {
      const pooler = isPooled ? await startPgBouncer(server, { pooled: 'pool_mode=transaction' }) : undefined;
      atEnd(t, () => pooler?.stop());
      const { one, other } = await start(t, pooler && { port: pooler.port, database: 'pooled' });
      const feed = (await one.coordinator.declareFeed('feed', '')).streamId;
      assert.deepEqual(await repeat(3, () => one.append(1, 2, 3)), [2, 1, 1]);
      assert.deepEqual([await one.commit(published(1, 1, 'p')), await one.commit(published(1, 2, 'p', 'q'))], [1, 1]);
      assert.deepEqual(await repeat(3, () => one.store(2, ['reader'])), [2, 1, 1]);
      const project = (key: string) => {
        const position = { streamId: feed, offsets: new Map([['projection', 1]]) };
        return one.coordinator.commitBatches(
          sampleBatches(key, [sampleRun(3, 0, 1)], [[{ streamId: 3, run: 0 }, position]]),
        );
      };
      assert.deepEqual(await repeat(3, () => one.counted(project)), [2, 1, 1]);
      await other.append(1);
      assert.equal(await one.append(1), 3);
      assert.equal((await other.coordinator.feedJournal(feed, 0, 0)).nextPosition, 19);
      assert.deepEqual(await other.coordinator.verify(), []);
    });
  }

  test('an inline commit takes one', async (t) => {
    const { one } = await start(t);
    await one.coordinator.enableInline();
    const { keys } = await one.coordinator.reserveInline(3);
    const content = new Uint8Array(196).fill(7);
    const counts = [];
    for (const key of keys.slice(0, 3)) {
      const commit = { ...sampleCommit(key, [sampleRun(1, 0, 1)], { relative: true }), inline: { content } };
      counts.push(await one.counted(() => one.coordinator.commitObject(commit)));
    }
    assert.deepEqual(counts, [2, 1, 1]);
    assert.deepEqual([...(await one.coordinator.readInline(keys.slice(0, 3))).values()], [content, content, content]);
  });

  for (const isInline of [false, true]) {
    test(`a refused batch, and one without records, take one${isInline ? ' inline' : ''}`, async (t) => {
      const { one } = await start(t);
      await one.coordinator.enableInline();
      await one.store(1, ['reader']);
      const keys = [...(await one.coordinator[isInline ? 'reserveInline' : 'reserveObjects'](2)).keys];
      const content = isInline ? { inline: { content: new Uint8Array(196).fill(7) } } : {};
      for (const commit of [
        sampleBatches(keys[0]!, [sampleRun(1, 0, 1)], [[{ streamId: 1, run: 0, expectedOffset: 0 }]]),
        sampleBatches(keys[1]!, [], [[{ streamId: 1, offsets: new Map([['other', 0]]) }]]),
      ])
        assert.equal(await one.counted(() => one.coordinator.commitBatches({ ...commit, ...content })), 1);
      assert.deepEqual([await one.coordinator.verify(), (await one.coordinator.readInline(keys)).size], [[], 0]);
    });
  }

  test('a commit to 2,000 streams is sent whole before any answer', async (t) => {
    const proxy = new PostgresProxy(server.options.port);
    await proxy.listen();
    atEnd(t, () => proxy.close());
    const { one } = await start(t, { port: proxy.port, statementTimeout: 60_000 });
    const ids = await Promise.all(times(2_000, 0).map((_, index) => makeStream(one.coordinator, `s${index}`)));
    await one.append(...ids);
    let messages = 0;
    await one.counted((key) => {
      proxy.plan(({ text, index }) => {
        if (messages > 0) return 'pass';
        if (!text.endsWith('COMMIT\0')) return 'silence';
        messages = index + 1;
        return 'cutBefore';
      });
      const runs = ids.map((streamId) => sampleRun(streamId, 0, 1));
      return one.coordinator.commitObject(sampleCommit(key, runs, { relative: true }));
    });
    assert.ok(messages > 2);
    assert.deepEqual(await one.coordinator.verify(), []);
  });

  test('a stream that another process has deleted is forgotten, and slows no other', async (t) => {
    const { one, other } = await start(t);
    await repeat(2, () => one.append(1, 2));
    await other.coordinator.deleteStream(2);
    assert.deepEqual([await one.append(1, 2), await one.append(1, 2), await one.append(1)], [3, 2, 1]);
  });

  test('an answer that arrives after a change of the config does not bring the old one back', async (t) => {
    const { one } = await start(t);
    await repeat(2, () => one.store(1, ['reader']));
    const commit = t.mock.method(Session.prototype, 'commit', async function (this: Session) {
      commit.mock.restore();
      await this.commit();
      await one.coordinator.configureStream(1, () => ({ ...PLAIN, deletionDeadline: 60_000 }));
      await one.counted((key) => one.coordinator.commitBatches(sampleBatches(key, [], [[{ streamId: 1 }]])));
    });
    await one.append(1);
    const parts = [{ streamId: 1, run: 0, expectedOffset: 0 }];
    const runs = [sampleRun(1, 0, 1), sampleRun(1, 0, 1)];
    await one.counted((key) => one.coordinator.commitBatches(sampleBatches(key, runs, [parts])));
    const objects = await one.coordinator.listObjects({ state: 'committed' });
    assert.notEqual(objects.at(-1)?.rewriteBy, undefined);
  });

  test('two processes that take turns need two, as if they remembered nothing', async (t) => {
    const { one, other } = await start(t);
    const turns = await repeat(12, async () => Math.max(await one.append(1), await other.append(1)));
    assert.deepEqual(turns, [2, 3, ...times(10, 2)]);
    // Of many streams that they share, not each costs a wrong guess.
    assert.deepEqual(await repeat(3, async () => Math.max(await one.append(2), await other.append(2))), [2, 2, 2]);
  });

  test('a conflict slows only its own stream, and that only for a while', async (t) => {
    const { one, other } = await start(t);
    await repeat(2, () => one.append(1, 2, 3));
    await other.append(2);
    assert.deepEqual([await one.append(1, 2, 3), await one.append(1, 3)], [3, 1]);
    assert.deepEqual(await repeat(QUIET_COMMITS + 2, () => one.append(1, 2, 3)), [...times(QUIET_COMMITS, 2), 1, 1]);
  });

  test("merges and trims of any process cost nothing, and a process's own changes no wrong guess", async (t) => {
    const { one, other } = await start(t);
    await repeat(4, () => one.store(1, ['reader']));
    const inputKeys = (await allRuns(other.coordinator, 1)).map(({ objectKey }) => objectKey);
    const job = (await other.coordinator.claimJob('worker', { kind: 'merge', inputKeys, hints: {} }, 60_000))!;
    const outputs = [mergedOutput(job, await reserveKey(other.coordinator))];
    await other.coordinator.commitJob({ ...job, outputs, dropped: [] });
    await other.coordinator.trim(1, 4);
    assert.equal(await one.append(1), 1);
    await one.coordinator.storeOffsets(1, new Map([['reader', 4]]));
    assert.deepEqual(await repeat(2, () => one.store(1, ['reader'])), [2, 1]);
    await one.coordinator.configureStream(1, () => ({ ...PLAIN, metadata: { a: 1 } }));
    assert.deepEqual(await repeat(2, () => one.append(1)), [2, 1]);
    assert.deepEqual(await other.coordinator.verify(), []);
  });

  test('a feed that another process declares misses no record', async (t) => {
    const { one, other } = await start(t);
    await repeat(2, () => one.append(1));
    const feed = (await other.coordinator.declareFeed('feed', 'a')).streamId;
    assert.equal((await repeat(QUIET_COMMITS + 2, () => one.append(1))).at(-1), 1);
    assert.equal((await other.coordinator.feedJournal(feed, 0, 0)).nextPosition, QUIET_COMMITS + 4);
  });

  test('a commit from memory is refused by a newer schema', async (t) => {
    const { schema, one } = await start(t);
    await repeat(2, () => one.append(1, 2));
    await one.append(1);
    assert.equal(await one.append(2), 1);
    const commit = sampleCommit(await reserveKey(one.coordinator), [sampleRun(2, 0, 1)], { relative: true });
    await server.script(`INSERT INTO ${schema}.schema_versions (version) VALUES (99)`);
    await assert.rejects(one.coordinator.commitObject(commit), { code: 'ERR_MILLRACE_FORMAT_TOO_NEW' });
    assert.deepEqual(await server.query(`SELECT next_offset::int FROM ${schema}.streams WHERE stream_id <= 2`), [
      { next_offset: 3 },
      { next_offset: 3 },
    ]);
  });

  test('rows that were put back on the same server are not built on from memory', async (t) => {
    const { schema, one, other } = await start(t);
    await repeat(3, () => one.append(1));
    await server.script(`DELETE FROM ${schema}.runs WHERE position > 1;
      UPDATE ${schema}.streams SET next_offset = 1, next_position = 2 WHERE stream_id = 1`);
    const commit = sampleCommit(await reserveKey(other.coordinator), [sampleRun(1, 0, 1)], { relative: true });
    assert.deepEqual((await one.coordinator.commitObject(commit)).runs, [{ streamId: 1, firstOffset: 1 }]);
  });

  test('beyond the references that are remembered, a commit loads them', async (t) => {
    const { one } = await start(t);
    const names = Array.from({ length: KNOWN_REFERENCES_MAX + 1 }, (_, index) => `r${index}`);
    assert.deepEqual([await one.store(1, names), await one.store(1, ['r0']), await one.append(1)], [2, 2, 1]);
    await one.commit(published(2, 1, ...names));
    assert.deepEqual([await one.commit(published(2, 2, 'r1')), await one.commit(published(2, 2, 'r0'))], [1, 2]);
    assert.deepEqual(await one.coordinator.verify(), []);
  });

  test('what is remembered is bounded, and the oldest streams go first', async (t) => {
    const { one } = await start(t);
    await one.append(1);
    const names = Array.from({ length: KNOWN_REFERENCES_MAX }, (_, index) => `r${index}`);
    let last = 0;
    for (let rows = 0; rows < KNOWN_ROWS_MAX; rows += names.length)
      await one.store((last = await makeStream(one.coordinator, `s${rows}`)), names);
    assert.deepEqual([await one.append(last), await one.append(1)], [1, 2]);
  });
});
