/** Commits, merges and trims read the same rows beside ten times as many, whatever the planner knows of the tables. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  type CompleteCoordinator,
  completeCoordinator,
} from '../../../src/coordinator/complete/complete-coordinator.ts';
import type { CommitRun } from '../../../src/coordinator/coordinator.ts';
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
/** The streams that the measured work changes. They are idle before. */
const BUSY = 4;
const INPUTS = 64;
const SESSIONS = `SELECT FROM pg_stat_activity WHERE application_name = 'millrace'`;
const ids = (count: number, from: number = 1): number[] => Array.from({ length: count }, (_, at) => from + at);

interface Idle {
  readonly streams: number;
  /** Each has a run of every stream. */
  readonly objects: number;
  readonly inline: number;
}

async function appendInline(coordinator: CompleteCoordinator, count: number, runOf: (at: number) => CommitRun) {
  const keys = (await coordinator.reserveInline(count)).keys.slice(0, count);
  for (const [at, key] of keys.entries())
    await coordinator.commitObject({ ...sampleCommit(key, [runOf(at)], { relative: true }), ...CONTENT });
  return keys;
}

async function fill(coordinator: CompleteCoordinator, { streams, objects, inline }: Idle): Promise<void> {
  await coordinator.enableInline();
  await Promise.all(ids(BUSY + streams).map((id) => makeStream(coordinator, `${id > BUSY ? 'idle' : 'busy'}-${id}`)));
  await coordinator.declareFeed('busy', 'busy');
  const runs = ids(streams, BUSY + 1).map((id) => sampleRun(id, 0, 1));
  for (let count = 0; count < objects; count += 1) await commitRuns(coordinator, runs, { relative: true });
  await appendInline(coordinator, inline, () => runs[0]!);
}

async function work(coordinator: CompleteCoordinator): Promise<void> {
  // The first merge is folded, and the others load their runs.
  for (const range of [undefined, ALL_STREAMS, { from: 1, to: BUSY + 1 }]) {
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
  await coordinator.trim(2, (await coordinator.streamTotals(2)).nextOffset);
}

describe('the rows that commits, merges and trims read', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    assert.ok('bin' in found);
    server = await PostgresServer.start(found.bin, { autovacuum: 'off' });
  });
  after(() => server.stop());

  /** By table. The server counts a session's reads by its end at the latest. */
  async function rowsRead(idle: Idle, isAnalyzed: boolean): Promise<Record<string, number>> {
    const schema = newSchema();
    const use = async (action: (coordinator: CompleteCoordinator) => Promise<void>): Promise<void> => {
      const coordinator = completeCoordinator(await openOn(server, { schema }));
      await action(coordinator).finally(() => coordinator.close());
      await until('no sessions', async () => (await server.query(SESSIONS)).length === 0);
    };
    await use((coordinator) => fill(coordinator, idle));
    await server.script(`${isAnalyzed ? 'ANALYZE;' : ''} SELECT pg_stat_reset()`);
    await use(work);
    const rows = await server.query<{ relname: string; count: number }>(
      `SELECT relname, (seq_tup_read + (
        SELECT coalesce(sum(idx_tup_read), 0) FROM pg_stat_user_indexes WHERE relid = own.relid))::int AS count
      FROM pg_stat_user_tables AS own WHERE schemaname = $1`,
      [schema],
    );
    await server.script(`DROP SCHEMA ${schema} CASCADE`);
    return Object.fromEntries(rows.map(({ relname, count }) => [relname, count]));
  }

  const shapes: readonly [string, Idle, Idle][] = [
    ['objects', { streams: 50, objects: 20, inline: 1 }, { streams: 50, objects: 200, inline: 1 }],
    ['inline objects', { streams: 1, objects: 1, inline: 60 }, { streams: 1, objects: 1, inline: 600 }],
    ['streams', { streams: 500, objects: 3, inline: 1 }, { streams: 5_000, objects: 3, inline: 1 }],
  ];
  for (const [what, few, many] of shapes) {
    for (const isAnalyzed of [true, false]) {
      test(`do not grow with idle ${what}${isAnalyzed ? '' : ', also without statistics'}`, async () => {
        const [small, large] = [await rowsRead(few, isAnalyzed), await rowsRead(many, isAnalyzed)];
        assert.ok(small['runs']! >= 3 * INPUTS);
        // An index also counts the versions of rows that have died, until a scan has found that nobody needs them.
        const grown = Object.entries(large).filter(([table, count]) => count > 1.25 * small[table]! + 100);
        assert.deepEqual(grown, []);
      });
    }
  }
});
