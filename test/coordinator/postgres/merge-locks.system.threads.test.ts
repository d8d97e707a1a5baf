/** What goes on, and what waits, while the commit of a merge is under way. */
import assert from 'node:assert/strict';
import { after, before, describe, it, type TestContext } from 'node:test';
import {
  allRuns,
  makeStream,
  mergedOutput,
  reserveKey,
  sampleCommit,
  sampleRun,
} from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';

const found = findPostgres();

describe('the commit of a merge', { skip: 'missing' in found && found.missing }, () => {
  let server: PostgresServer;
  before(async () => {
    assert.ok('bin' in found);
    server = await PostgresServer.start(found.bin);
  });
  after(() => server.stop());

  async function start(t: TestContext) {
    const schema = newSchema();
    const coordinator = await openOn(server, { schema, idleTransactionTimeout: 600_000, lockTimeout: 120_000 });
    atEnd(t, () => coordinator.close());
    const client = await server.connect();
    atEnd(t, () => client.end());
    const streamId = await makeStream(coordinator, 's');
    const append = async (): Promise<string> => {
      const key = await reserveKey(coordinator);
      await coordinator.commitObject(sampleCommit(key, [sampleRun(streamId, 0, 5)], { relative: true }));
      return key;
    };
    /** Of two new runs. It saves a byte, so that the stream's totals change. */
    const prepare = async () => {
      const inputKeys = [await append(), await append()];
      const job = (await coordinator.claimJob('worker', { kind: 'merge', inputKeys, hints: {} }, 600_000))!;
      const output = mergedOutput(job, await reserveKey(coordinator));
      const outputs = [{ ...output, runs: output.runs.map((run) => ({ ...run, byteLength: run.byteLength - 1 })) }];
      return () => coordinator.commitJob({ jobId: job.jobId, token: job.token, outputs, dropped: [] });
    };
    const waitsIn = (text: string) =>
      until(`a wait in ${text}`, async () => {
        const query = `SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND strpos(query, $1) > 0`;
        return (await server.query(query, [text])).length > 0;
      });
    const ends = async () => {
      assert.deepEqual(await coordinator.verify(), []);
      return (await allRuns(coordinator, streamId)).map(({ endOffset }) => endOffset);
    };
    return { schema, coordinator, client, streamId, append, prepare, waitsIn, ends };
  }

  it('lets appends, offsets and other merges of its streams pass, also after it has written its runs', async (t) => {
    const { schema, coordinator, client, streamId, append, prepare, waitsIn, ends } = await start(t);
    const [first, second] = [await prepare(), await prepare()];
    await client.query(`BEGIN; INSERT INTO ${schema}.finished_jobs VALUES (1, '', 0)`);
    const merging = first();
    await waitsIn('');
    await Promise.all([append(), second(), coordinator.storeOffsets(streamId, new Map([['reader', 3]]))]);
    await Promise.all([merging, client.query('ROLLBACK')]);
    assert.deepEqual(await ends(), [10, 20, 25]);
  });

  it('holds back a trim', async (t) => {
    const { schema, coordinator, client, streamId, append, prepare, waitsIn, ends } = await start(t);
    await append();
    const merge = await prepare();
    await client.query(`BEGIN; SELECT FROM ${schema}.jobs FOR UPDATE`);
    const merging = merge();
    await waitsIn('"jobs"');
    assert.deepEqual(await server.query(`SELECT FROM ${schema}.streams FOR UPDATE SKIP LOCKED`), []);
    await Promise.all([merging, coordinator.trim(streamId, 10), client.query('ROLLBACK')]);
    assert.deepEqual(await ends(), [15]);
  });

  it('gives way to a transaction that has a stream and needs an input', async (t) => {
    const { schema, client, prepare, waitsIn, ends } = await start(t);
    const merge = await prepare();
    await client.query(`BEGIN; SET LOCAL deadlock_timeout = '1h'; SELECT FROM ${schema}.streams FOR NO KEY UPDATE`);
    const merging = merge();
    await waitsIn('');
    await client.query(`SELECT FROM ${schema}.objects FOR UPDATE; ROLLBACK`);
    assert.deepEqual(await merging, { replayed: false });
    assert.deepEqual(await ends(), [10]);
  });
});
