/** Commands and servers on a store in a real PostgreSQL. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { LOOK_INTERVAL } from '../../src/base/stall-watch.ts';
import { noteFailures, taskNotes } from '../../src/products/cli/failure-notes.ts';
import { problemLine } from '../../src/products/cli/verify.ts';
import { SCHEMA_VERSION } from '../../src/backends/postgres/schema-version.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { BoundedAppender } from '../../src/products/lines/bounded-appender.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { verifyObjects } from '../../src/store/maintenance/verify.ts';
import type { StoreEvents } from '../../src/store/store-events.ts';
import { stagedOf } from '../support/staged-records.ts';
import { atEnd } from '../support/at-end.ts';
import { turnBack } from '../support/postgres-old-schemas.ts';
import { findPostgres, fromVersion, PostgresServer } from '../support/postgres-server.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { CliHost, type CliProcess, finished, MAIN, nextLines, runCli, startCli, succeed } from './cli-process.ts';
import { open } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { serve } from '../../src/server.ts';
import { fail, start } from '../consume/running.ts';

const programs = findPostgres();
const BATCH = JSON.stringify({ appends: [{ stream: 's', expectedOffset: 2, records: [{ value: 'c' }] }] });

function started(t: TestContext, ...args: readonly string[]): CliProcess {
  const child = startCli(...args);
  atEnd(t, () => child.kill('SIGKILL'));
  return child;
}

async function urlOf(server: CliProcess): Promise<string> {
  const [line = ''] = await nextLines(server, 1);
  const { url, ...rest } = JSON.parse(line) as { url: string };
  assert.deepEqual(rest, { dir: null, readOnly: false });
  return url;
}

async function send(url: string, method: string, path: string, body?: string): Promise<number> {
  const content = body === undefined ? {} : { body, headers: { 'content-type': 'application/json' } };
  const response = await fetch(new URL(`/v1/${path}`, url), { method, ...content });
  await response.text();
  return response.status;
}

test('wrong uses of --coordinator are explained, without its password', async (t) => {
  const host = new CliHost();
  t.after(() => host.end());
  const url = "postgresql://user:it's hunter2@127.0.0.1:1/db";
  const place = [`--coordinator=${url}`, '--objects', 'objects'];
  const refused = async (message: RegExp, ...args: readonly string[]): Promise<void> => {
    const { code, stderr } = await host.run(args);
    assert.equal(code, 2, stderr);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /hunter2/);
  };
  for (const name of ['recover', 'backup', 'backups', 'dump', 'completion']) {
    await refused(new RegExp(`unknown option '--coordinator': ${name} does not take it`), name, ...place);
  }
  await refused(/either a directory/, 'serve', 'data', ...place);
  await refused(/either a directory/, 'read', 'data', 's', ...place);
  await refused(/either a directory/, 'restore', 'backups', 'data', ...place);
  await refused(/both --coordinator and --objects/, 'restore', 'backups', '--coordinator', url);
  await refused(/missing required argument 'dir'/, 'restore', 'backups');
  await refused(/both --coordinator and --objects/, 'ls', '--coordinator', url);
  await refused(/missing required argument 'stream'/, 'read', ...place);
  await refused(/at least one setting/, 'configure', 's', ...place);
  await refused(/--inline requires --coordinator/, 'serve', 'data', '--inline');
  await refused(/unknown option '--cordinator': write --coordinator/, 'ls', `--cordinator=${url}`);
  await refused(/unknown option/, `--coordinator=${url}`, 'ls');
  await refused(/<stream>/, 'read', 's', url);
  await refused(/'false': --inline takes no value/, 'ingest', 's', '--inline', 'false', ...place);
  await refused(/too many arguments \('data', \.\.\.\).*millrace restore/, 'ls', 'data', url, ...place);
  const withQuery = (query: string): string[] => place.with(0, `--coordinator=${url}?${query}`);
  await refused(/unknown parameter "shema": write schema/, 'ls', ...withQuery('shema=a'));
  await refused(/unknown parameter "sslMode": write sslmode/, 'ls', ...withQuery('sslMode=require'));
  const others = withQuery('pgbouncer=true&connect_timeout=15&connection_limit=1');
  assert.match((await host.run(['ls', ...others])).stderr, /ERR_MILLRACE_UNAVAILABLE/);
  await refused(/schema of --coordinator must be given only once/, 'ls', ...withQuery('schema=a&schema=b'));
  const invalid = withQuery('schema=Bad-x&sslmode=disable&channel_binding=prefer');
  await refused(/schema must be/, 'ls', ...invalid);
  await refused(/schema must be/, 'verify', ...invalid);
});

test('each kind of failure is noted once a minute', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { mock } = t.mock.method(process.stderr, 'write', () => true);
  const store = new EventEmitter<StoreEvents>();
  noteFailures(store, false);
  const noteTask = taskNotes(false, false);
  for (let second = 0; second < 90; second += 1) {
    store.emit('flushFailed', new Error('down'));
    noteTask({ storeId: '', where: 'compaction', task: 'compaction', error: new Error('down') });
    t.mock.timers.tick(1_000);
  }
  mock.restore();
  assert.equal(mock.callCount(), 4);
  assert.equal(mock.calls[0]?.arguments[0], 'millrace: note: appends are waiting: down\n');
});

test('verify claims neither corruption nor loss of an object that it cannot reach', async () => {
  for (const code of ['ERR_MILLRACE_UNAVAILABLE', 'ERR_MILLRACE_REFUSED'] as const) {
    const objects = new MemoryObjectStore();
    objects.size = () => Promise.reject(new MillraceError(code, 'down'));
    const { problems } = await verifyObjects(
      objects,
      new Uint8Array(16),
      [{ key: 'k', bytes: 1, checksum: '0' }],
      {},
      () => Promise.resolve({ held: [{ stream: 's', firstOffset: 0, nextOffset: 1 }] }),
    );
    assert.deepEqual(problems.map(problemLine), ['unchecked: k: it could not be checked: down\n']);
  }
});

test("the summary of an ingest ends at its last record, although others' records lie in between", async () => {
  const appender = new BoundedAppender({
    appendOrThrow: (_, splits) => {
      splits?.push({ index: 1, offset: 20 });
      return Promise.resolve(5);
    },
  });
  appender.append(stagedOf(['a', 'b', 'c']));
  await appender.finish();
  assert.deepEqual(appender.kept, { records: 3, bytes: 3, firstOffset: 5, nextOffset: 22 });
});

suite('commands on a shared store', { skip: 'missing' in programs && programs.missing }, () => {
  const objects = temporaryDirectory();
  let database: PostgresServer;
  let host: CliHost;
  before(async () => {
    if ('bin' in programs) database = await PostgresServer.start(programs.bin);
    process.env['PGPASSWORD'] = database.options.password as string;
    host = new CliHost();
  });
  after(async () => {
    host.end();
    await database.stop();
    objects.remove();
  });
  const placeOf = (schema: string, login = 'postgres'): string[] => [
    ...['--coordinator', `postgresql://${login}@127.0.0.1:${database.options.port}/postgres?schema=${schema}`],
    ...['--objects', join(objects.path, schema)],
  ];
  const versionOf = async (schema: string): Promise<number> =>
    (await database.query(`SELECT FROM ${schema}.schema_versions`)).length;

  test('only serve and ingest create a schema', async () => {
    const looking = ['ls', 'read s', 'info s', 'offsets s', 'verify', 'objects', 'serve --read-only'];
    for (const line of [...looking, 'gc', 'compact', 'trim s 1', 'configure s --max-age 1d', 'offsets s --set a=1']) {
      const { stderr } = await host.run([...line.split(' '), ...placeOf('absent')]);
      assert.match(stderr, /REFUSED: schema absent holds no store: check the parameter/, line);
    }
    assert.match((await runCli(['batch', '--inline', ...placeOf('absent')], BATCH)).stderr, /holds no store/);
    assert.deepEqual(await database.query(`SELECT FROM pg_namespace WHERE nspname = 'absent'`), []);
  });

  test('read searches and counts a prefix, and tail follows it into a new stream', async (t) => {
    const place = placeOf('searched');
    await host.run(['feeds', 'all', '--prefix', 'logs.', ...place]);
    await host.run(['ingest', 'logs.a', ...place], 'a timeout\nfine\n');
    await host.run(['ingest', 'logs.b', ...place], 'b timeout\n');
    const search = ['--prefix', 'logs.', '--contains', 'timeout', ...place];
    assert.equal(await host.succeed(['read', '--reverse', ...search]), 'b timeout\na timeout\n');
    assert.equal(await host.succeed(['read', '--count', ...search]), '2\n');
    const tail = started(t, 'tail', '-n', '1', ...search);
    assert.deepEqual(await nextLines(tail, 1), ['b timeout']);
    await host.run(['ingest', 'logs.c', ...place], 'fine\nc timeout\n');
    assert.deepEqual(await nextLines(tail, 1), ['c timeout']);
  });

  test('a restore makes a schema of this version, with the compaction options', async () => {
    const [place, local, target] = [placeOf('whole'), join(objects.path, 'local'), join(objects.path, 'backups')];
    await host.run(['ingest', local, 's'], 'a\n');
    await host.run(['compact', local, '--compaction', 'minAge=1h']);
    await host.run(['backup', local, target]);
    assert.equal((await host.run(['restore', target, ...place])).code, 0);
    assert.match((await host.run(['info', 's', '--json', ...place])).stdout, /"minAge":3600000/);
    assert.equal(await versionOf('whole'), SCHEMA_VERSION);
  });

  test('the schema remembers compaction options, and its server ranks the streams', async (t) => {
    const place = placeOf('tuned');
    for (const name of ['s', 'gone']) await host.run(['ingest', name, ...place], 'a\n');
    await host.run(['compact', '--compaction', 'deleteGrace=5m', ...place]);
    const url = await urlOf(started(t, 'serve', '--port', '0', '--json', '--compaction', 'minAge=1h', ...place));
    const { compaction } = JSON.parse((await host.run(['info', 's', '--json', ...place])).stdout) as Record<
      string,
      unknown
    >;
    assert.deepEqual(compaction, { minAge: 3_600_000, deleteGrace: 300_000 });
    const largest = async (): Promise<string[]> => {
      const top = (await (await fetch(new URL('/v1/overview/streams', url))).json()) as { largest: { name: string }[] };
      return top.largest.map(({ name }) => name);
    };
    assert.equal((await largest()).length, 2);
    await host.run(['ingest', 'large', ...place], Array.from({ length: 500 }, (_, line) => line).join('\n'));
    await host.run(['delete', 'gone', ...place]);
    assert.deepEqual(await largest(), ['large', 's']);
    assert.equal((await host.run(['verify', ...place])).code, 0);
  });

  test('load writes and removes only its own streams, and does not print the URL of the database', async () => {
    const place = placeOf('loaded');
    await host.run(['ingest', 'load-00000', ...place], 'kept\n');
    const flags = '--rate 100 --seconds 1 --warm-up 0 --streams 2 --threshold rate>0 --verify --remove --json'.split(
      ' ',
    );
    const { code, stdout: printed, stderr } = await runCli(['load', ...place, ...flags]);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /their objects, about [\d.]+ kB, stay in the bucket for 36h/);
    assert.match(printed, /"verification":\{"ok":true,"acknowledged":100,"read":100,/);
    assert.doesNotMatch(printed, /postgresql:/);
    assert.deepEqual((await host.succeed(['ls', ...place])).match(/load-\S+/g), ['load-00000']);
    assert.equal(await host.succeed(['read', 'load-00000', ...place]), 'kept\n');
  });

  test('load judges the consumers of other processes, and a server tells what a removal leaves', async (t) => {
    const place = placeOf('guarded');
    const coordinator = postgres({ ...database.options, schema: 'guarded' });
    await using store = await open({ wal: false, coordinator, objects: place[3]!, compaction: { deleteGrace: '2h' } });
    await using server = await serve(store, { port: 0 });
    const service = start(t, await store.feed('all', { prefix: '' }), (_, { attempt }) => attempt > 1 || fail());
    const flags = '--rate 20 --seconds 1 --warm-up 0 --remove --threshold rate>0 --threshold consumer.drain<60s';
    for (const target of [place, [server.url]]) {
      const { code, stdout, stderr } = await runCli(['load', ...target, ...flags.split(' ')]);
      assert.equal(code, 0, stdout + stderr);
      assert.match(stdout, /Consumers: they caught up .*\n.*\nc +feed all +\d+ +0 +20\n/);
      assert.match(stderr, /about [\d.]+ kB, stay in the bucket for 2h/);
    }
    await service.stop();
  });

  test('load prints its result after a signal, although the database stalls', async (t) => {
    const place = placeOf('stalled');
    await host.run(['ingest', 's', ...place], 'a\n');
    // A stall takes a twentieth of its time.
    const hurry = `const real = setInterval;
      globalThis.setInterval = (call, delay) => real(call, delay === ${LOOK_INTERVAL} ? delay / 20 : delay);`;
    const args = ['load', ...place, ...'--rate 20 --seconds 300 --warm-up 0 --json'.split(' ')];
    const child = spawn(process.execPath, [
      `--import=data:text/javascript,${encodeURIComponent(hurry)}`,
      MAIN,
      ...args,
    ]);
    atEnd(t, () => child.kill('SIGKILL'));
    const ending = finished(child);
    while ((await database.query('SELECT FROM stalled.runs')).length < 2) await sleep(50);
    const stalling = database.query('DO $$ BEGIN LOCK stalled.runs; PERFORM pg_sleep(4); END $$');
    await sleep(500);
    child.kill('SIGINT');
    const [{ code, stdout, stderr }] = await Promise.all([ending, stalling]);
    assert.equal(code, 1, stderr);
    assert.match(stdout, /"interrupted":"SIGINT"/);
    assert.match(stderr, /a second Ctrl-C exits/);
  });

  test('a command that writes upgrades an old schema, and one that reads says so', async () => {
    const place = placeOf('upgraded');
    await host.run(['ingest', ...place, 's'], 'a\n');
    await database.script(turnBack('upgraded', 3));
    for (const line of ['ls', 'feeds', 'read s', 'verify', 'objects', 'gc --dry-run', 'serve --read-only']) {
      const { stderr } = await host.run([...line.split(' '), ...place]);
      assert.match(stderr, /REFUSED: schema upgraded has version 3, .*"millrace compact"/, line);
    }
    assert.equal(await versionOf('upgraded'), 3);
    await host.run(['compact', ...place]);
    assert.equal(await versionOf('upgraded'), SCHEMA_VERSION);
    await database.script(turnBack('upgraded', 3));
    const mistyped = await runCli(['ingest', 's', ...place.with(-1, join(objects.path, 'astray'))], 'lost\n');
    assert.match(mistyped.stderr, /OBJECT_NOT_FOUND: .* holds none of the .*--objects/);
    assert.equal(await host.succeed(['read', 's', ...place]), 'a\n');
  });

  test('a feed is declared, followed, tracked and deleted', async (t) => {
    const place = placeOf('fed');
    const output = (line: string): Promise<string> => host.succeed([...line.split(' '), ...place]);
    assert.match((await host.run(['feeds', 'f', '--prefix', 's', ...place])).stderr, /created a new one/);
    const follower = started(t, 'read', '--feed', 'f', '--follow', ...place);
    await host.succeed(['ingest', 's', ...place], 'a\nb\n');
    assert.deepEqual(await nextLines(follower, 2), ['a', 'b']);
    assert.match(await output('offsets --feed f --set c=0'), /^c +0 +1$/m);
    assert.doesNotMatch(await output('ls'), /feed/);
    const ended = finished(follower);
    await output('feeds f --delete');
    assert.match((await ended).stderr, /STREAM_NOT_FOUND/);
    assert.equal(await output('feeds'), 'no feeds\n');
  });

  test('a rejected password is not printed', async () => {
    const { stdout, stderr } = await host.run(['serve', '--json', ...placeOf('absent', 'postgres:hunter2')]);
    assert.match(stderr, /ERR_MILLRACE_REFUSED/);
    assert.doesNotMatch(stdout + stderr, /hunter2/);
  });

  test('the everyday commands work', async (t) => {
    const place = placeOf('everyday');
    const output = (line: string): Promise<string> => host.succeed([...line.split(' '), ...place]);
    assert.match((await runCli(['ingest', ...place, 's'], 'a\nb\n')).stderr, /schema everyday: created a new one/);
    await output('trim s 1');
    const follower = started(t, 'read', 's', '--follow', ...place);
    assert.deepEqual(await nextLines(follower, 1), ['b']);
    assert.match(await succeed(['batch', '--inline', ...place], BATCH), /first offsets: 2/);
    assert.equal((await database.query('SELECT FROM everyday.inline_objects')).length, 1);
    const astray = await host.run(['verify', ...place.with(-1, join(objects.path, 'mistyped'))]);
    assert.match(astray.stdout, /: 1 record in /, 'the inline object is read from the database');
    assert.match(astray.stderr, /set --objects to their location/);
    assert.deepEqual(await nextLines(follower, 1), ['c']);
    for (const streams of ['s', '--prefix=s']) {
      assert.match(await host.succeed(['export', streams, '--from=2', ...place]), /^\{"stream":"s".*"value_text":"c"/);
    }
    assert.equal((await runCli(['ingest', 's', '--expected-offset', '2', ...place], 'late\n')).code, 3);
    const mistyped = await runCli(['ingest', 's', ...place.with(-1, join(objects.path, 'mistyped'))], 'lost\n');
    assert.match(mistyped.stderr, /OBJECT_NOT_FOUND: .* holds none of the .*--objects/);
    await output('offsets s --set billing=1');
    await output('configure s --metadata {"a":1}');
    assert.match(await output('offsets s'), /billing +1 +1/);
    assert.match(await output('info s --json'), /"metadata":\{"a":1\}/);
    assert.match(await output('ls --json'), /^\{"directory":null,.*"records":2,/);
    assert.equal(await output('read s'), 'b\nc\n');
    assert.match(await output('verify'), /^intact/);
  });

  test('a role that may not upgrade the schema is told who may', fromVersion(14), async () => {
    await host.run(['ingest', 's', ...placeOf('owned')], '');
    await database.script(turnBack('owned', 3));
    await database.query(`CREATE ROLE app LOGIN PASSWORD 'app' IN ROLE pg_read_all_data, pg_write_all_data`);
    const { stderr } = await runCli(['ingest', 's', ...placeOf('owned', 'app:app')], '');
    assert.match(stderr, /REFUSED: .*open the store once as a role that owns its tables/);
  });

  test('a server counts inline objects, and is not ready after lost commits', async (t) => {
    const server = started(t, 'serve', '--port', '0', '--json', '--inline', ...placeOf('lost'));
    let notes = '';
    server.stderr.on('data', (text) => (notes += String(text)));
    const url = await urlOf(server);
    await send(url, 'POST', 'streams/s/records?create=true', '0');
    let metrics = '';
    while (!/^millrace_inline_objects 1$/m.test(metrics))
      metrics = await (await fetch(new URL('/metrics', url))).text();
    assert.match(metrics, /^millrace_inline_bytes 4096$/m);
    // As after a restore: the stream's id has not been handed out, and the table is in another file.
    await database.query(`DELETE FROM lost.counters WHERE name = 'stream'`);
    await database.query('VACUUM FULL lost.streams');
    while (!notes.includes('has stopped')) await once(server.stderr, 'data');
    assert.match(notes, /has lost commits/);
    const response = await fetch(new URL('/readyz', url));
    assert.equal(response.status, 503);
    assert.deepEqual(await response.json(), { status: 'failed', code: 'ERR_MILLRACE_REFUSED', reason: 'rolled back' });
  });

  test('a server is not ready once a refused commit has stopped its store', fromVersion(14), async (t) => {
    await host.run(['ingest', 's', ...placeOf('stopped')], '');
    await database.query(`CREATE ROLE revoked LOGIN PASSWORD 'revoked' IN ROLE pg_read_all_data`);
    await database.query('GRANT ALL ON ALL TABLES IN SCHEMA stopped TO revoked');
    await database.query('REVOKE INSERT ON stopped.runs FROM revoked');
    const url = await urlOf(started(t, 'serve', '--port', '0', '--json', ...placeOf('stopped', 'revoked:revoked')));
    assert.equal(await send(url, 'POST', 'streams/s/records', '0'), 502);
    assert.equal(await send(url, 'GET', '../readyz'), 503);
  });

  for (const flags of [[], ['--inline']]) {
    test(`two servers front one store ${flags.length === 0 ? 'by default' : 'with --inline'}`, async (t) => {
      const place = placeOf(`served_${flags.length}`);
      const servers = [0, 1].map(() => started(t, 'serve', '--port', '0', '--json', ...place, ...flags));
      const [one = '', other = ''] = await Promise.all(servers.map(urlOf));
      assert.equal(await send(other, 'GET', 'streams/s'), 404);
      assert.equal(await send(one, 'POST', 'streams/s/records?create=true', '0'), 200);
      assert.equal(await host.succeed(['read', other, 's']), '0\n');
      const follower = started(t, 'read', other, 's', '--follow');
      assert.deepEqual(await nextLines(follower, 1), ['0']);
      assert.equal(await send(other, 'POST', 'streams/s/records?expectedOffset=0', '1'), 409);
      assert.equal(await send(other, 'POST', 'streams/s/records?expectedOffset=1', '1'), 200);
      const race = await Promise.all([one, other].map((url) => send(url, 'POST', 'batch', BATCH)));
      assert.deepEqual(race.sort(), [200, 409]);
      assert.equal(await send(one, 'POST', 'streams/s/records', '3'), 200);
      assert.equal(await send(other, 'GET', 'streams/s/records/3'), 200);
      assert.deepEqual(await nextLines(follower, 3), ['1', 'c', '3']);
      assert.equal(await send(one, 'PUT', 'streams/s/consumers/billing?durable=true', '{"offset":2}'), 200);
      assert.match(await host.succeed(['offsets', other, 's']), /billing +2 +1/);

      await send(one, 'DELETE', 'streams/s');
      assert.equal(await send(one, 'POST', 'streams/s/records?create=true', '4'), 200);
      assert.equal(await send(other, 'POST', 'streams/s/records?expectedOffset=1', '5'), 200);
      assert.equal(await host.succeed(['read', other, 's']), '4\n5\n');
      for (const path of ['stats', 'overview', '../metrics', '../readyz'])
        assert.equal(await send(one, 'GET', path), 200);
      for (const server of servers) {
        server.kill('SIGTERM');
        assert.equal((await finished(server)).code, 0);
      }
    });
  }
});
