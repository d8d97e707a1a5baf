/** `serve --replica` and `restore --at`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, test, type TestContext } from 'node:test';
import { backups } from '../../src/index.ts';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { StoreFolder, texts } from '../support/test-store.ts';
import { CliHost, type CliProcess, finished, nextLines, startCli } from './cli-process.ts';

const host = new CliHost();
after(() => host.end());

/** Starts a server, and appends a record through it. */
async function serveAndAppend(
  t: TestContext,
  value: string,
  ...args: readonly string[]
): Promise<CliProcess & { url: string }> {
  const server = startCli('serve', ...args, '--host', '127.0.0.1', '--port', '0', '--json');
  atEnd(t, () => server.kill('SIGKILL'));
  const [line = ''] = await nextLines(server, 1);
  const { url } = JSON.parse(line) as { url: string };
  const { code, stderr } = await host.run(['ingest', url, 'orders'], value);
  assert.equal(code, 0, stderr);
  return Object.assign(server, { url });
}

test('a server that has lost its disk goes on from its replica, and a restore goes back in time', async (t) => {
  const folder = new StoreFolder(t);
  const target = join(folder.parent, 'replica');
  const first = await serveAndAppend(t, 'before', folder.dir, '--replica', target, '--replica-interval', '100ms');
  await until('the record is replicated', async () => (await backups(target)).at(-1)?.records === 1);
  first.kill('SIGKILL');
  await finished(first);
  rmSync(folder.dir, { recursive: true });
  const lostAt = new Date().toISOString();

  const second = await serveAndAppend(t, 'after', folder.dir, '--replica', target, '--replica-interval', '1h');
  second.kill('SIGTERM');
  const ended = await finished(second);
  assert.equal(ended.code, 0);
  assert.match(ended.stderr, /restored point \d+ of the replica/);

  const restored = async (name: string, ...flags: readonly string[]): Promise<unknown> => {
    const dir = join(folder.parent, name);
    const { code, stderr } = await host.run(['restore', target, dir, ...flags]);
    assert.equal(code, 0, stderr);
    return texts((await (await folder.open({ dir, wal: {} })).stream('orders')).read());
  };
  assert.deepEqual(await restored('latest'), ['before', 'after']);
  assert.deepEqual(await restored('earlier', '--at', lostAt), ['before']);
  const future = await host.run(['restore', folder.parent, folder.dir, '--at', '2999-01-01T00:00Z']);
  assert.match(future.stderr, /2999-01-01.*in the future/);
  const tooEarly = await host.run(['restore', target, join(folder.parent, 'none'), '--at', '2001-01-01', '--json']);
  assert.match(tooEarly.stderr, /ERR_MILLRACE_BACKUP_NOT_FOUND/);
});

test('a server that starts from a replica takes its compaction options', async (t) => {
  const folder = new StoreFolder(t);
  const [target, compaction] = [join(folder.parent, 'replica'), { tombstoneRetention: 7 * 86_400_000 }];
  const store = await folder.open({ replica: { target }, compaction });
  await store.stream('orders');
  await store.close();
  const { url } = await serveAndAppend(t, 'next', join(folder.parent, 'next'), '--replica', target);
  const { stdout } = await host.run(['info', url, 'orders', '--json']);
  assert.deepEqual((JSON.parse(stdout) as Record<string, unknown>).compaction, compaction);
});

test('a server whose last point does not arrive exits with 1', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  const target = join(parent, 'replica');
  const server = await serveAndAppend(t, 'unsent', dir, '--replica', target, '--replica-interval', '1h');
  rmSync(target, { recursive: true });
  server.kill('SIGTERM');
  const { code, stderr } = await finished(server);
  assert.equal(code, 1);
  assert.match(stderr, /changes that its replica lacks/);
});

test('a server that is replaced without a loss fails its health check, and exits with 0', async (t) => {
  const folder = new StoreFolder(t);
  const target = join(folder.parent, 'replica');
  const server = await serveAndAppend(t, 'sent', folder.dir, '--replica', target, '--replica-interval', '100ms');
  const get = (path: string): Promise<Response> => fetch(new URL(path, server.url));
  await until('the record is replicated', async () => /"lag":0,"point"/.test(await (await get('/v1/stats')).text()));
  const next = await folder.open({ dir: join(folder.parent, 'next'), replica: { target } });
  await next.stream('new');
  await until('the server is not ready', async () => (await get('/readyz')).status === 503);
  assert.equal((await get('/healthz')).status, 503);
  server.kill('SIGTERM');
  const { code, stderr } = await finished(server);
  assert.equal(code, 0);
  assert.match(stderr, /Nothing is lost/);
});

test('a server sends points from a signal on, while a request is still open', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  const target = join(parent, 'replica');
  const server = await serveAndAppend(t, 'before', dir, '--replica', target, '--replica-interval', '1h');
  const headers = { 'content-type': 'application/x-ndjson', expect: '100-continue' };
  const upload = request(new URL('/v1/streams/orders/records', server.url), { method: 'POST', headers });
  await once(upload, 'continue');
  server.kill('SIGTERM');
  await until('the first point', async () => (await backups(target)).at(-1)?.records === 1);
  upload.write('{"value":"during"}\n');
  await until('the second point', async () => (await backups(target)).at(-1)?.records === 2);
  upload.end();
  assert.equal((await finished(server)).code, 0);
});

test('a server waits for its predecessor, takes nothing over if it fails, and catches up by itself', async (t) => {
  const folder = new StoreFolder(t);
  const target = join(folder.parent, 'replica');
  const old = await folder.open({ replica: { target, interval: 100 } });
  const orders = await old.stream('orders');
  const http = await serve(old, { host: '127.0.0.1', port: 0 });
  atEnd(t, () => http.close());
  await old.replicated();
  const flags = ['--replica', target, '--replica-interval', '100ms', '--host', '127.0.0.1', '--kafka', '0', '--json'];
  const start = (name: string, port: string): CliProcess => {
    const server = startCli('serve', join(folder.parent, name), '--port', port, ...flags);
    atEnd(t, () => server.kill('SIGKILL'));
    return server;
  };
  assert.notEqual((await finished(start('failed', new URL(http.url).port))).code, 0);
  const next = start('next', '0');
  const lines = createInterface(next.stdout)[Symbol.asyncIterator]();
  const nextUrl = async (): Promise<string> => (JSON.parse(String((await lines.next()).value)) as { url: string }).url;
  const url = await nextUrl();
  await orders.append('to the old one');
  await old.replicated();
  assert.equal(await nextUrl(), url);
  assert.equal((await host.run(['ingest', url, 'orders'], 'to the new one')).code, 0);
  assert.match((await host.run(['read', url, 'orders'])).stdout, /to the old one\n.*to the new one/);
  await until('the old one is not ready', async () => (await fetch(new URL('/readyz', http.url))).status === 503);
});

test('a server that waits says so, and ends at a signal or after --replica-wait', async (t) => {
  const folder = new StoreFolder(t);
  const target = join(folder.parent, 'replica');
  const old = await folder.open({ replica: { target } });
  const args = ['serve', join(folder.parent, 'next'), '--replica', target, '--host', '127.0.0.1', '--port', '0'];
  assert.match((await host.run([...args, '--replica-wait', '100ms'])).stderr, /another writer .* wait of 0.1 s/);
  await old.stream('busy');
  await old.replicated();
  const server = startCli(...args);
  atEnd(t, () => server.kill('SIGKILL'));
  assert.match(String(await once(server.stderr, 'data')), /waiting up to 60 s for the last writer/);
  server.kill('SIGTERM');
  assert.equal((await finished(server)).code, 0);
});

test('wrong uses of --replica and --at are explained', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  const target = join(parent, 'replica');
  const refused = async (message: RegExp, ...args: readonly string[]): Promise<void> => {
    const { code, stderr } = await host.run(args);
    assert.equal(code, 2, stderr);
    assert.match(stderr, message);
  };
  await refused(/require --replica/, 'serve', dir, '--replica-retain', '1h');
  await refused(/--replica must not be used with/, 'serve', dir, '--replica', target, '--read-only');
  await refused(/interval/, 'serve', dir, '--replica', target, '--replica-interval', '0s');
  await refused(/cannot be used with/, 'restore', target, dir, '--at', '2026-01-01', '--backup', '1');
  await refused(/--at/, 'restore', target, dir, '--at', 'teatime');
});
