import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { open, type Store } from '../../src/index.ts';
import { postgres as describePostgres } from '../../src/postgres.ts';
import { s3, type S3Options } from '../../src/s3.ts';
import { CliHost, finished, runCli, startCli } from '../cli/cli-process.ts';
import { whyNoCeph, type S3Server, startCeph } from '../support/ceph-server.ts';
import { FaultProxy } from '../support/fault-proxy.ts';
import { failedAttempts, Followed } from '../support/followed.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { checkStream, WriterProcess } from '../support/shared-world.ts';
import { collect, numbered, texts } from '../support/test-store.ts';
import { shortOrLong } from '../support/length.ts';

const BUCKET = 'millrace-shared';

/** A store as whoever looks after it names it; passwords and keys come from the environment. */
function placeOf(database: PostgresServer, { owner, endpoint }: S3Server, schema: string, prefix: string): string[] {
  const { host, port, user, password, database: name } = database.options;
  Object.assign(process.env, {
    PGPASSWORD: password,
    AWS_ACCESS_KEY_ID: owner.accessKeyId,
    AWS_SECRET_ACCESS_KEY: owner.secretAccessKey,
  });
  return [
    ...['--coordinator', `postgresql://${user}@${host}:${port}/${name}?schema=${schema}`],
    ...['--objects', `s3://${BUCKET}/${prefix}?endpoint=${encodeURIComponent(endpoint)}`],
  ];
}

async function byCommandLine(
  t: TestContext,
  database: PostgresServer,
  bucket: S3Server,
  schema: string,
): Promise<void> {
  const place = placeOf(database, bucket, schema, 'store/');
  const host = new CliHost();
  t.after(() => host.end());
  const prints = async (form: RegExp, command: string, ...options: readonly string[]): Promise<void> => {
    // The SDK may have something to say on standard error about this version of Node.
    const { code, stdout, stderr } = await host.run([command, ...place, ...options]);
    assert.match(stdout, form, stderr);
    assert.equal(code, 0, stderr);
  };
  await prints(/^intact: /, 'verify');
  await prints(/0 orphans .*: nothing deleted/, 'gc', '--dry-run');
  await prints(/^compaction is paused/, 'compact', '--pause');
  await prints(/^compaction is resumed/, 'compact', '--resume');
  await prints(/committed/, 'objects');
}

/** Stream `s` holds so many records, and the bucket nothing that is unknown. */
async function checkWhole(store: Store, records: number): Promise<void> {
  assert.deepEqual(await texts((await store.stream('s')).read()), numbered(records));
  assert.deepEqual((await store.verify()).problems, []);
  const { orphans, young, foreign } = await store.removeOrphans({ dryRun: true });
  assert.deepEqual([orphans, young, foreign], [0, 0, []], 'every object in the bucket is known');
}

/** The bucket drops connections, and then says that it is starting. */
async function followThroughOutage(writer: Store, reader: Store, proxy: FaultProxy): Promise<void> {
  const [written, read] = [await writer.stream('s'), await reader.stream('s')];
  const followers = Array.from({ length: 20 }, () => new Followed(read));
  for (const [index, fault] of ([{ kind: 'lost' }, { kind: 'answer', status: 503 }] as const).entries()) {
    proxy.plan(() => fault);
    await written.append(`record ${index}`);
    await failedAttempts(reader, 2, followers);
    proxy.plan();
    await Promise.all(followers.map((follower) => follower.receives(`record ${index}`)));
    assert.equal(proxy.log.filter(({ method, url }) => method === 'GET' && url.includes('segments/')).length, 1);
  }
  for (const { values } of followers) assert.deepEqual(values, numbered(2));
}

/** Four runs of 1.6 MB, in which the record at offset 410 is late, before and after a merge. */
async function filterByTime(writer: Store, reader: Store, proxy: FaultProxy): Promise<void> {
  const written = await writer.stream('s', { compression: 'none' });
  const records = Array.from({ length: 800 }, (_, at) => ({
    value: Buffer.alloc(8_000),
    timestamp: at === 410 ? 391 : at,
  }));
  while (records.length > 0) await written.appendMany(records.splice(0, 200));
  const stream = await reader.stream('s');
  for (const isMerged of [false, true]) {
    if (isMerged) assert.ok((await writer.compact({ force: true })).jobs > 0);
    proxy.plan();
    for (const reverse of [false, true]) {
      const found = (await collect(stream.read({ since: 390, until: 392, reverse }))).map(({ offset }) => offset);
      assert.deepEqual(found, reverse ? [410, 391, 390] : [390, 391, 410]);
    }
    assert.ok(proxy.log.length > 0 && proxy.log.length <= 12, `${proxy.log.length} requests`);
  }
  const following = collect(stream.read({ until: 1, follow: true, limit: 2 }));
  await written.append('late', { timestamp: 0 });
  assert.deepEqual(
    (await following).map(({ offset }) => offset),
    [0, 800],
  );
}

const postgres = findPostgres();
const obstacle = 'missing' in postgres ? postgres.missing : whyNoCeph();

if ('missing' in postgres || obstacle !== undefined) {
  console.log(`the test of a store over S3 and PostgreSQL is skipped: ${obstacle}`);
  test('a store over S3 and PostgreSQL', { skip: obstacle ?? true }, () => undefined);
} else {
  describe('a store over S3 and PostgreSQL', () => {
    let database: PostgresServer;
    let bucket: S3Server;
    before(async () => {
      database = await PostgresServer.start(postgres.bin);
      bucket = await startCeph();
      await bucket.createBucket(BUCKET);
    });
    after(async () => {
      await bucket.stop();
      await database.stop();
    });

    const openShared = (schema: string, prefix: string, more: Partial<S3Options> = {}): Promise<Store> =>
      open({
        wal: false,
        diskless: { interval: 5 },
        objects: s3({ bucket: BUCKET, prefix, endpoint: bucket.endpoint, credentials: bucket.owner, ...more }),
        coordinator: describePostgres({ ...database.options, schema }),
        compaction: false,
      });

    test('takes appends of three processes without any directory, one of them killed', async (t) => {
      const place = {
        database: { ...database.options, schema: newSchema(), maxConnections: 4 },
        objects: { bucket: BUCKET, prefix: 'store/', endpoint: bucket.endpoint, credentials: bucket.owner },
      };
      const streams = ['a', 'b'];
      const start = (name: string, records: number, publisher?: string): WriterProcess =>
        new WriterProcess({ name, streams, records, ...place, ...(publisher && { publisher }) });
      const survivors = [start('p', 200), start('q', 200)];
      const killed = start('killed', 100_000, 'sensor');
      await Promise.all([killed.killAfter(200), ...survivors.map((writer) => writer.finish())]);
      const again = start('killed', 400, 'sensor');
      await again.finish();
      await using store = await open({
        wal: false,
        objects: s3(place.objects),
        coordinator: describePostgres(place.database),
        compaction: false,
      });
      for (const name of streams) await checkStream(store, name, [...survivors, killed]);
      assert.ok((await store.compact({ force: true })).jobs > 0, 'there was something to merge');
      for (const name of streams) await checkStream(store, name, [...survivors, killed]);
      assert.deepEqual((await store.verify()).problems, []);
      const told = `${store.metrics()}${JSON.stringify(store.stats())}`;
      assert.match(told, /purpose="merge",operation="PutObject"/);
      for (const secret of [bucket.owner.secretAccessKey, bucket.owner.accessKeyId, database.options.password]) {
        assert.ok(!told.includes(String(secret)), 'metrics name no credentials');
      }
      await byCommandLine(t, database, bucket, place.database.schema);
    });

    test('takes nothing of an agent that slept beyond its lease while another one did its job', async () => {
      const schema = newSchema();
      const proxy = new FaultProxy(bucket.endpoint);
      const sleeper = placeOf(database, { ...bucket, endpoint: await proxy.listen() }, schema, 'sleeper/');
      await using store = await openShared(schema, 'sleeper/');
      const stream = await store.stream('s');
      for (const from of [0, 10, 20]) await stream.appendMany(numbered(10, 'record ', from));

      const agent = startCli('compact', ...sleeper, '--force');
      agent.stdin.end();
      await new Promise<void>((asleep) => {
        proxy.plan(({ method }) => {
          // Its output is on the way: it arrives, and nobody hears of that.
          if (method === 'PUT' && agent.kill('SIGSTOP')) asleep();
          return undefined;
        });
      });
      proxy.plan();
      // The clock of the store jumps, which is as good as a sleep of ten minutes.
      await database.query(`UPDATE ${schema}.clock SET now = now + 600000`);
      assert.equal((await store.compact({ force: true })).jobs, 1, 'the job is free again');
      const committed = await store.objects();

      agent.kill('SIGCONT');
      const { stdout, stderr } = await finished(agent);
      assert.match(stdout, /^0 jobs|nothing/, stderr);
      assert.deepEqual(await store.objects(), committed);
      await checkWhole(store, 30);
      await proxy.close();
    });

    test('has followers that wait through an outage of the bucket', async (t) => {
      const schema = newSchema();
      const proxy = new FaultProxy(bucket.endpoint);
      t.after(() => proxy.close());
      await using writer = await openShared(schema, 'followed/');
      await using reader = await openShared(schema, 'followed/', { endpoint: await proxy.listen(), attempts: 1 });
      await followThroughOutage(writer, reader, proxy);
    });

    test('filters by time in few requests', async (t) => {
      const schema = newSchema();
      const proxy = new FaultProxy(bucket.endpoint);
      t.after(() => proxy.close());
      await using writer = await openShared(schema, 'times/');
      await using reader = await openShared(schema, 'times/', { endpoint: await proxy.listen() });
      await filterByTime(writer, reader, proxy);
    });

    test('has each object in one job, though two agents want them at once', async () => {
      const schema = newSchema();
      const place = placeOf(database, bucket, schema, 'agents/');
      await using store = await openShared(schema, 'agents/');
      const stream = await store.stream('s');
      let records = 0;
      for (let round = 0; round < shortOrLong(1, 3); round += 1) {
        for (let object = 0; object < 4; object += 1, records += 10) {
          await stream.appendMany(numbered(10, 'record ', records));
        }
        const agents = [1, 2].map(() => runCli(['compact', ...place, '--force']));
        for (const { code, stderr } of await Promise.all(agents)) assert.equal(code, 0, stderr);
        assert.equal((await store.objects({ state: 'committed' })).length, 1);
        await checkWhole(store, records);
      }
    });
  });
}
