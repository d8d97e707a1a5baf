/** Commits, merges and trims read the same rows beside ten times as many, whatever the planner knows of the tables. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { CommitRun, SharedCoordinator } from '../../../src/coordinator/coordinator.ts';
import type { StreamRange } from '../../../src/coordinator/job.ts';
import {
  commitRuns,
  makeStream,
  mergedOutput,
  reserveKey,
  sampleBatches,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

const found = findPostgres();
const CONTENT = { inline: { content: new Uint8Array(196).fill(7), answeredKey: undefined } };
const ALL_STREAMS: StreamRange = { from: 0, to: Number.MAX_SAFE_INTEGER };
/** The streams that the measured work changes. */
const BUSY = 4;
const INPUTS = 64;
const SESSIONS = `SELECT FROM pg_stat_activity WHERE application_name = 'millrace'`;
const ids = (count: number, from: number = 1): number[] => Array.from({ length: count }, (_, at) => from + at);

interface Idle {
  readonly streams: number;
  /** Each has a run of every stream. */
  readonly objects: number;
  readonly inline: number;
  readonly reserved: number;
  /** Runs of a stream that the work changes. */
  readonly earlier: number;
}

async function appendInline(coordinator: SharedCoordinator, count: number, runOf: (at: number) => CommitRun) {
  const keys = (await coordinator.reserveInline(count)).keys.slice(0, count);
  for (const [at, key] of keys.entries())
    await coordinator.commitObject({ ...sampleCommit(key, [runOf(at)], { relative: true }), ...CONTENT });
  return keys;
}

async function fill(
  coordinator: SharedCoordinator,
  { streams, objects, inline, reserved, earlier }: Idle,
): Promise<void> {
  await coordinator.enableInline();
  await Promise.all(ids(BUSY + streams).map((id) => makeStream(coordinator, `${id > BUSY ? 'idle' : 'busy'}-${id}`)));
  await coordinator.declareFeed('busy', 'busy');
  const runs = ids(streams, BUSY + 1).map((id) => sampleRun(id, 0, 1));
  for (let count = 0; count < objects; count += 1) await commitRuns(coordinator, runs, { relative: true });
  await commitRuns(
    coordinator,
    ids(earlier).map(() => sampleRun(1, 0, 1)),
    { relative: true },
  );
  await appendInline(coordinator, inline, () => runs[0]!);
  for (let count = 0; count < reserved; count += 1_000) await coordinator.reserveObjects(1_000);
}

/** What the planner knows of the tables. The last are the figures of a vacuum that has found a table nearly empty. */
const STATISTICS = {
  'current statistics': ['VACUUM ANALYZE'],
  'no statistics': [],
  'outdated statistics': [
    'VACUUM',
    `UPDATE pg_class SET reltuples = 1 WHERE relnamespace::regnamespace::text LIKE 'test%' AND relkind IN ('r', 'i')`,
  ],
};

async function work(coordinator: SharedCoordinator): Promise<void> {
  // The first merge is folded, and the others load their runs.
  for (const range of [undefined, ALL_STREAMS, { from: 2, to: BUSY + 1 }]) {
    const inputKeys = await appendInline(coordinator, INPUTS, (at) => sampleRun(1 + (at % BUSY), 0, 1));
    const job = (await coordinator.claimJob('w', { kind: 'merge', inputKeys, hints: {}, range }, 60_000))!;
    assert.equal((await coordinator.readInline(inputKeys)).size, INPUTS);
    const outputs = [mergedOutput(job, await reserveKey(coordinator))];
    await coordinator.commitJob({ ...job, outputs, dropped: [], range });
  }
  for (const id of ids(3)) {
    const publishers = [{ reference: 'p', previousId: undefined, firstId: id, publishingId: id, offset: 0 }];
    const part = { streamId: 1, run: 0, offsets: new Map([['reader', id]]) };
    const runs = [{ ...sampleRun(1, 0, 1), publishers }];
    await coordinator.commitBatches(sampleBatches(await reserveKey(coordinator), runs, [[part]]));
  }
  await appendInline(coordinator, INPUTS, () => sampleRun(2, 0, 1));
  await coordinator.trim(2, INPUTS);
}

describe('the rows that commits, merges and trims read', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    assert.ok('bin' in found);
    server = await PostgresServer.start(found.bin, { autovacuum: 'off' });
  });
  after(() => server.stop());

  /** Rows by table, and blocks by index. The server counts a session's reads by its end at the latest. */
  async function costOf(idle: Idle, statistics: readonly string[], measured = work): Promise<Record<string, number>> {
    const schema = newSchema();
    const use = async (action: (coordinator: SharedCoordinator) => Promise<void>): Promise<void> => {
      const coordinator = await openOn(server, { schema });
      await action(coordinator).finally(() => coordinator.close());
      await until('no sessions', async () => (await server.query(SESSIONS)).length === 0);
    };
    await use((coordinator) => fill(coordinator, idle));
    for (const statement of [...statistics, 'SELECT pg_stat_reset()']) await server.script(statement);
    await use(measured);
    const rows = await server.query<{ name: string; count: number }>(
      `SELECT relname::text AS name, (seq_tup_read + (
        SELECT coalesce(sum(idx_tup_read), 0) FROM pg_stat_user_indexes WHERE relid = own.relid))::int AS count
      FROM pg_stat_user_tables AS own WHERE schemaname = $1
      UNION ALL SELECT 'blocks of indexes of ' || relname, coalesce(idx_blks_hit + idx_blks_read, 0)::int
      FROM pg_statio_user_tables WHERE schemaname = $1`,
      [schema],
    );
    await server.script(`DROP SCHEMA ${schema} CASCADE`);
    return Object.fromEntries(rows.map(({ name, count }) => [name, count]));
  }

  const NONE: Idle = { streams: 1, objects: 1, inline: 1, reserved: 0, earlier: 1 };
  const shapes: readonly [string, Partial<Idle>, Partial<Idle>][] = [
    ['objects', { streams: 50, objects: 20 }, { streams: 50, objects: 200 }],
    ['runs of the same streams', { streams: 500, earlier: 1_000 }, { streams: 500, earlier: 10_000 }],
    ['inline objects', { inline: 60 }, { inline: 600 }],
    ['streams and reservations', { streams: 500, reserved: 2_000 }, { streams: 5_000, reserved: 20_000 }],
  ];
  for (const [what, few, many] of shapes) {
    for (const [knowledge, statistics] of Object.entries(STATISTICS)) {
      // All indexes of a table with one row cost the same, so a stream's own runs may be read until the next analyze.
      if ('earlier' in few && knowledge === 'outdated statistics') continue;
      test(`do not grow with idle ${what}, with ${knowledge}`, async () => {
        const small = await costOf({ ...NONE, ...few }, statistics);
        const large = await costOf({ ...NONE, ...many }, statistics);
        assert.ok(small['runs']! >= 3 * INPUTS);
        // An index may gain a level, and also counts the versions of rows that have died.
        const grown = Object.entries(large).filter(([name, count]) => count > 2 * small[name]! + 100);
        assert.deepEqual(grown, []);
      });
    }
  }

  test('follow its streams in a step of a large merge', async () => {
    const [streams, objects, range] = [1_600, 16, { from: 100, to: 200 }];
    const cost = await costOf({ ...NONE, streams, objects }, STATISTICS['current statistics'], async (coordinator) => {
      const inputKeys = (await coordinator.listObjects({})).slice(0, objects).map(({ key }) => key);
      const job = (await coordinator.claimJob('w', { kind: 'merge', inputKeys, hints: {}, range }, 60_000))!;
      const outputs = [mergedOutput(job, await reserveKey(coordinator))];
      await coordinator.commitJob({ ...job, outputs, dropped: [], range });
    });
    assert.ok(cost['runs']! < (streams * objects) / 2, `${cost['runs']} rows were read`);
  });
});
