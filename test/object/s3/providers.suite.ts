/** A store's whole life under the policy of the manual, and behind the quirks of other providers. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { PutBucketPolicyCommand } from '@aws-sdk/client-s3';
import { SeededRandom } from '../../../src/base/random.ts';
import { backups, type OrphanReport, restore, verifyBackup } from '../../../src/index.ts';
import { PART_BYTES_MIN, type S3Options } from '../../../src/backends/s3/options.ts';
import { S3ObjectStore } from './loaded-store.ts';
import { s3 } from '../../../src/s3.ts';
import type { StoreEnvironment } from '../../../src/store/config/environment.ts';
import { putObject } from '../../../src/testing/object-store-contract.ts';
import { CliHost } from '../../cli/cli-process.ts';
import { atEnd } from '../../support/at-end.ts';
import type { S3Server } from '../../support/ceph-server.ts';
import * as quirks from '../../support/quirk-proxy.ts';
import { THREADS_IF_LONG } from '../../support/single-thread.ts';
import { coded, collect, numbered, StoreFolder, texts } from '../../support/test-store.ts';
import { freshOptions, largeBytes, rawClient } from './s3-fixture.ts';

const MANUAL = join(import.meta.dirname, '..', '..', '..', 'docs', 'guides', 'shared-store.md');

/** For bucket `my-bucket` and prefix `millrace/`. */
export function leastPolicy(): { Statement: object[] } {
  return JSON.parse(/```json\n(.*?)```/s.exec(readFileSync(MANUAL, 'utf8'))?.[1] ?? '') as { Statement: object[] };
}

async function segmentsIn(options: S3Options): Promise<string[]> {
  const objects = new S3ObjectStore(options);
  const entries = await collect(objects.list('segments/')).finally(() => objects.close());
  return entries.map(({ key }) => key);
}

/** Uploads in parts, flushes, compacts, deletes, verifies, backs up and restores, all below the prefix. */
export async function liveThrough(
  t: TestContext,
  options: S3Options,
  environment?: StoreEnvironment,
): Promise<OrphanReport> {
  const below = (name: string): S3Options => ({ ...options, prefix: `${options.prefix}${name}/` });
  const raw = new S3ObjectStore({ ...below('raw'), partBytes: PART_BYTES_MIN });
  atEnd(t, () => raw.close());
  assert.equal(await putObject(raw, 'k', largeBytes(2 * PART_BYTES_MIN + 1)), 2 * PART_BYTES_MIN + 1);
  assert.equal(raw.counters.requests['UploadPart'], 3);
  assert.deepEqual((await raw.delete(['k', 'never'])).sort(), ['k', 'never']);
  assert.equal(await raw.size('k'), undefined);
  await assert.rejects(raw.read('k', 0, 1), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));

  const folder = new StoreFolder(t, environment);
  const [objects, target] = [s3(below('store')), s3(below('backups'))];
  const store = await folder.open({ objects, compaction: { deleteGrace: 0 } });
  const failures: unknown[] = [];
  store.on('deletionFailed', (error) => failures.push(error));
  const stream = await store.stream('s');
  for (const value of numbered(5)) {
    await stream.append(value);
    await store.flush();
  }
  assert.equal((await store.backup(target)).copiedObjects, 5);
  assert.equal((await store.backup(target)).copiedObjects, 0);
  const { inputs, deletionError } = await store.compact({ force: true });
  assert.deepEqual([inputs, deletionError], [5, undefined]);
  assert.equal((await store.backup(target, { keep: 1 })).removedBackups, 2);
  const live = (await store.objects()).map(({ key }) => key);
  for (const name of ['store', 'backups']) assert.deepEqual(await segmentsIn(below(name)), live);
  assert.deepEqual((await store.verify()).problems, []);
  const report = await store.removeOrphans();
  await store.close();

  assert.deepEqual(
    (await backups(target)).map(({ backup }) => backup),
    [3],
  );
  assert.deepEqual((await verifyBackup(target)).problems, []);
  const copy = { dir: join(folder.parent, 'copy'), objects: s3(below('copy')) };
  await restore(target, copy);
  assert.deepEqual(await texts((await (await folder.open(copy)).stream('s')).read()), numbered(5));
  assert.deepEqual(failures, []);
  return report;
}

interface Proxied {
  readonly proxy: quirks.QuirkProxy;
  readonly options: S3Options;
}

async function behind(t: TestContext, options: S3Options, ...chosen: quirks.Quirk[]): Promise<Proxied> {
  const proxy = new quirks.QuirkProxy(options.endpoint ?? '', chosen);
  const endpoint = await proxy.listen();
  atEnd(t, () => proxy.close());
  return { proxy, options: { ...options, endpoint } };
}

export function s3ProviderSuite(server: () => S3Server): void {
  describe('a store lives', () => {
    test('under the policy of the manual, which allows nothing outside its prefix', async (t) => {
      const bucket = 'my-bucket';
      await server().createBucket(bucket);
      const policy = leastPolicy();
      const Principal = { AWS: ['arn:aws:iam:::user/stranger'] };
      const Policy = JSON.stringify({ ...policy, Statement: policy.Statement.map((rule) => ({ ...rule, Principal })) });
      const client = rawClient(server());
      await client.send(new PutBucketPolicyCommand({ Bucket: bucket, Policy })).finally(() => client.destroy());
      const options = { bucket, prefix: 'millrace/', endpoint: server().endpoint, credentials: server().stranger };
      assert.match(
        (await liveThrough(t, options, THREADS_IF_LONG)).unfinishedSkipped ?? '',
        /ListMultipartUploads .* AccessDenied/,
      );

      const credentials = { ...options.credentials, secretAccessKey: 'mistyped' };
      for (const wrong of [{ prefix: 'other/' }, { bucket: 'mistyped' }, { credentials }]) {
        const objects = new S3ObjectStore({ ...options, ...wrong });
        atEnd(t, () => objects.close());
        await assert.rejects(objects.size('k'), coded('ERR_MILLRACE_REFUSED'));
        await assert.rejects(objects.read('k', 0, 1), coded('ERR_MILLRACE_REFUSED'));
      }
    });

    test('within a prefix as AWS answers, with unsorted and empty pages', async (t) => {
      const direct = freshOptions(server());
      const { options } = await behind(t, direct, quirks.limitedTo(direct.prefix ?? ''), quirks.unsortedPages());
      assert.match((await liveThrough(t, options, THREADS_IF_LONG)).unfinishedSkipped ?? '', /AccessDenied/);
    });

    test('as a replica, which finds out by itself that there are no conditional writes', async (t) => {
      const { options } = await behind(t, freshOptions(server()), quirks.withoutConditions);
      for (const offset of [0, 1]) {
        const store = await new StoreFolder(t).open({
          wal: {},
          replica: { target: s3(options) },
        });
        assert.equal(await (await store.stream('s')).append(new SeededRandom(1).bytes(300_000)), offset);
        await store.close();
      }
    });

    test('without multi-object delete and conditional writes', async (t) => {
      const direct = freshOptions(server(), { conditionalWrites: false });
      const { options } = await behind(t, direct, quirks.withoutBatchDeletes, quirks.withoutConditions);
      assert.equal((await liveThrough(t, options)).unfinishedSkipped, undefined);
    });
  });
  describe('the command line', () => commandTests(server));
}

/** Commands get their credentials from the environment. */
function commandsOf(t: TestContext, { owner }: S3Server): CliHost {
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: owner.accessKeyId, AWS_SECRET_ACCESS_KEY: owner.secretAccessKey });
  const host = new CliHost();
  atEnd(t, () => host.end());
  return host;
}

function urlOf({ bucket, prefix, endpoint }: S3Options): string {
  return `s3://${bucket}/${prefix}?endpoint=${endpoint}`;
}

function commandTests(server: () => S3Server): void {
  test('advises the parameter that it accepts', async (t) => {
    const { options } = await behind(t, freshOptions(server()), quirks.withoutConditions);
    const folder = new StoreFolder(t, THREADS_IF_LONG);
    const store = await folder.open();
    await (await store.stream('s')).append('one');
    await store.close();
    const host = commandsOf(t, server());
    const { code, stderr } = await host.run(['backup', folder.dir, urlOf(options)]);
    const [, advised] = /add the parameter (\S+) to the s3:\/\/ URL/.exec(stderr) ?? assert.fail(stderr);
    assert.equal(code, 1);
    const url = `${urlOf(options)}&${advised}&attempts=2&forcePathStyle=true`;
    assert.match(await host.succeed(['backup', folder.dir, url]), /^backup 1: 1 record/);
  });

  test('notes objects that remain, and fails only if compact or gc may not delete them', async (t) => {
    const direct = freshOptions(server());
    const { proxy, options } = await behind(t, direct);
    const folder = new StoreFolder(t, THREADS_IF_LONG);
    const store = await folder.open({ objects: s3(options), compaction: false });
    const stream = await store.stream('s', { ifNew: { deletionDeadline: 3_600_000 } });
    await stream.append('one');
    await store.flush();
    const [{ key, bytes } = assert.fail()] = await store.objects();
    await store.close();
    const raw = new S3ObjectStore(direct);
    atEnd(t, () => raw.close());
    const segment = await raw.read(key, 0, bytes);

    const host = commandsOf(t, server());
    const place = ['--objects', `${urlOf(options)}&attempts=1`];
    const run = async (exit: number, printed: RegExp, ...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await host.run([...args, ...place]);
      assert.match(stdout, printed, stderr);
      const start = exit === 0 ? 'note: .* remain' : 'ERR_MILLRACE_REFUSED';
      assert.match(stderr, new RegExp(`^millrace: ${start}: 1 of 1 objects could not .*(AccessDenied|SlowDown)`, 'm'));
      assert.equal(code, exit);
      return stderr;
    };
    const [denied, throttled] = [quirks.failingDeletes('AccessDenied'), quirks.failingDeletes('SlowDown')];
    const target = urlOf({ ...options, prefix: freshOptions(server()).prefix ?? '' });
    await host.succeed(['backup', folder.dir, target, ...place]);
    proxy.quirks = [denied];
    await run(0, /^backup 2/, 'backup', folder.dir, target, '--keep', '1');
    assert.match(await run(0, /./, 'trim', folder.dir, 's', '1'), /^[^\n]*\n$/);
    await run(1, /wait for deletion/, 'compact', folder.dir);
    proxy.quirks = [throttled];
    await run(0, /wait for deletion/, 'compact', folder.dir);
    proxy.quirks = [];
    assert.equal(await host.succeed(['compact', folder.dir, ...place]), 'nothing was due\n');

    await putObject(raw, key, segment);
    proxy.quirks = [throttled, quirks.aged];
    await run(0, /1 orphan .* 0 deleted/, 'gc', folder.dir);
    proxy.quirks = [denied, quirks.aged, quirks.limitedTo(direct.prefix ?? '')];
    assert.match(await run(1, /1 orphan .* 0 deleted/, 'gc', folder.dir), /note: unfinished uploads were skipped/);
  });
}
