/** Ctrl-C and SIGTERM in the middle of long commands: they end in order, say so, and leave nothing broken. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { QUIET_LOOKS_MAX } from '../../src/base/stall-watch.ts';
import type { LoadResult } from '../../src/products/load/result.ts';
import { atEnd } from '../support/at-end.ts';
import { type CliProcess, type CliResult, finished, MAIN, runCli, succeed } from './cli-process.ts';
import { type StoreFixture, storeWith, withStore } from './store-fixture.ts';

/** When the process believes that it got the signal, as modules that see to it. `EMIT` stands for the signal. */
const HOOKS = {
  /** As soon as the command listens for it. */
  listening: `process.on('newListener', (name) => name === 'SIGNAL' && EMIT());`,
  /** When its store has taken the first records. */
  appending: `
    import { subscribe, unsubscribe } from 'node:diagnostics_channel';
    subscribe('millrace:append', function first() {
      unsubscribe('millrace:append', first);
      EMIT();
    });`,
  /** When the first segments are in the store that its last argument names, and others are not. */
  copying: `
    import { existsSync, readdirSync } from 'node:fs';
    const folder = process.argv.at(-1) + '/objects/segments';
    const isBegun = () => existsSync(folder) && readdirSync(folder).some((name) => name.endsWith('.seg'));
    const look = () => (isBegun() ? EMIT() : setImmediate(look));
    look();`,
} as const;

function hook(signal: NodeJS.Signals, when: keyof typeof HOOKS, times = 1): string {
  const emit = `process.emit('${signal}', '${signal}');`.repeat(times);
  const source = HOOKS[when].replaceAll('EMIT', `(() => process.nextTick(() => { ${emit} }))`);
  return `data:text/javascript,${encodeURIComponent(source.replaceAll('SIGNAL', signal))}`;
}

function runInterrupted(hooked: string, ...args: string[]): Promise<CliResult> {
  const child = spawn(process.execPath, ['--import', hooked, MAIN, ...args]);
  child.stdin.end();
  return finished(child);
}

const SMALL = '--slots 2 --slot-bytes 1048576 --rate 200 --followers 0 --seconds 600'.split(' ');
const VALUES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j'];
const ABORTED = /^millrace: ERR_MILLRACE_ABORTED: [^\n]+\n$/;

async function valuesOf(dir: string): Promise<(string | undefined)[]> {
  return withStore({ dir, readOnly: true }, async (store) => {
    const values: (string | undefined)[] = [];
    for await (const { value } of (await store.stream('orders')).read()) values.push(value?.toString());
    return values;
  });
}

/** A store of more segments than are worked on at once. */
async function storeOfSegments(): Promise<StoreFixture> {
  const fixture = await storeWith({});
  await withStore({ dir: fixture.store }, async (store) => {
    const stream = await store.stream('orders');
    for (const value of VALUES) {
      await stream.append(value);
      await store.flush();
    }
  });
  return fixture;
}

test('compact lets the jobs that run finish, and the store is as good as before', async () => {
  const fixture = await storeOfSegments();
  const { code, stdout, stderr } = await runInterrupted(
    hook('SIGINT', 'listening'),
    'compact',
    fixture.store,
    '--force',
  );
  assert.deepEqual({ code, stdout }, { code: 1, stdout: '' });
  assert.match(stderr, ABORTED);
  assert.deepEqual(await valuesOf(fixture.store), VALUES);
  fixture.remove();
});

test('backup leaves no backup, and the next one is whole', async () => {
  const fixture = await storeOfSegments();
  const target = join(fixture.path, 'backup');
  const { code, stdout, stderr } = await runInterrupted(hook('SIGTERM', 'listening'), 'backup', fixture.store, target);
  assert.deepEqual({ code, stdout }, { code: 1, stdout: '' });
  assert.match(stderr, ABORTED);
  assert.match(await succeed(['backup', fixture.store, target]), /^backup 1: 10 records/);
  fixture.remove();
});

test('restore leaves no store, also for those who look, and goes on where it was when it is run again', async () => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    const fixture = await storeOfSegments();
    const [target, copy] = [join(fixture.path, 'backup'), join(fixture.path, 'copy')];
    await succeed(['backup', fixture.store, target]);
    // In the middle: some segments are there, and some are not.
    const { code, stdout, stderr } = await runInterrupted(hook(signal, 'copying'), 'restore', target, copy);
    assert.deepEqual({ code, stdout }, { code: 1, stdout: '' });
    assert.match(stderr, ABORTED);
    const left = readdirSync(join(copy, 'objects', 'segments')).filter((name) => name.endsWith('.seg')).length;
    assert.ok(left > 0 && left < VALUES.length, `${left} segments are there`);
    for (const command of ['ls', 'verify', 'compact']) {
      const refused = await runCli([command, copy]);
      assert.equal(refused.code, 1);
      assert.match(refused.stderr, /^millrace: ERR_MILLRACE_[A-Z_]+: [^\n]*restore[^\n]*\n$/);
    }
    assert.match(await succeed(['restore', target, copy]), /^backup 1 of /);
    assert.deepEqual(await valuesOf(copy), VALUES);
    fixture.remove();
  }
});

test('backups --verify says that it did not finish', async () => {
  const fixture = await storeOfSegments();
  const target = join(fixture.path, 'backup');
  await succeed(['backup', fixture.store, target]);
  const { code, stdout, stderr } = await runInterrupted(hook('SIGTERM', 'listening'), 'backups', target, '--verify');
  assert.deepEqual({ code, stdout }, { code: 1, stdout: '' });
  assert.match(stderr, ABORTED);
  fixture.remove();
});

test('a second signal ends a command at once, with the exit code of shells', async () => {
  const fixture = await storeOfSegments();
  const twice = hook('SIGTERM', 'listening', 2);
  assert.equal((await runInterrupted(twice, 'compact', fixture.store, '--force')).code, 143);
  assert.deepEqual(await valuesOf(fixture.store), VALUES);
  fixture.remove();
});

test('the Ctrl-C that npx forwards is no second signal', async () => {
  const fixture = await storeOfSegments();
  const args = ['--import', hook('SIGINT', 'listening', 2), MAIN, 'verify', fixture.store];
  const { stderr } = await finished(spawn(process.execPath, args, { env: { ...process.env, npm_command: 'exec' } }));
  assert.match(stderr, ABORTED);
  fixture.remove();
});

test('verify says that it did not finish', async () => {
  const fixture = await storeOfSegments();
  const { code, stdout, stderr } = await runInterrupted(hook('SIGINT', 'listening'), 'verify', fixture.store);
  assert.deepEqual({ code, stdout }, { code: 1, stdout: '' });
  assert.match(stderr, ABORTED);
  fixture.remove();
});

test('load gives no verdict on a test that did not end, and its figures are of what ran', async () => {
  const fixture = await storeWith({});
  const args = ['load', fixture.store, ...SMALL, '--warm-up', '0', '--json'];
  const { code, stdout } = await runInterrupted(hook('SIGTERM', 'appending'), ...args);
  const result = JSON.parse(stdout) as LoadResult;
  assert.deepEqual([code, result.interrupted], [1, 'SIGTERM']);
  assert.ok(result.sent > 0 && result.seconds > 0 && result.processorSeconds >= 0);
  fixture.remove();
});

test('load that is ended in its warm-up has measured nothing', async () => {
  const fixture = await storeWith({});
  const args = ['load', fixture.store, ...SMALL, '--warm-up', '600'];
  const { code, stdout, stderr } = await runInterrupted(hook('SIGINT', 'appending'), ...args);
  assert.deepEqual({ code, stdout }, { code: 1, stdout: '' });
  assert.match(stderr, ABORTED);
  fixture.remove();
});

test('read --follow ends as it should: that is how one ends it', async () => {
  const fixture = await storeWith({ orders: ['a'] });
  const args = ['read', fixture.store, 'orders', '--follow'];
  const { code, stderr } = await runInterrupted(hook('SIGTERM', 'listening'), ...args);
  assert.deepEqual({ code, stderr }, { code: 0, stderr: '' });
  fixture.remove();
});

/** `pass(0)` sends the command SIGTERM. From then on, its time passes only by `pass`. */
function withManualTime(t: TestContext, ...args: string[]) {
  const clock = `
    process.on('message', (seconds) => {
      if (seconds === 0) process.kill(process.pid, 'SIGTERM');
      for (let second = 0; second < seconds; second += 1) look();
      if (seconds > 0) process.send('passed');
    }).channel.unref();
    let look;
    const { setInterval } = globalThis;
    const manual = (action) => ((look = action), process.send('watching'), { unref() {} });
    const replacement = (action, ms) => (ms === 1000 ? manual : setInterval)(action, ms);
    process.on('SIGTERM', () => (globalThis.setInterval = replacement));`;
  const child = spawn(
    process.execPath,
    ['--import', `data:text/javascript,${encodeURIComponent(clock)}`, MAIN, ...args],
    {
      stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
    },
  ) as CliProcess;
  atEnd(t, () => child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  const pass = (seconds: number) => (
    child.send(seconds, () => undefined),
    Promise.race([once(child, 'message'), exited])
  );
  return { child, pass, exited };
}

/** A follower that has had SIGTERM in the middle of its output. */
async function signalledFollower(t: TestContext) {
  const fixture = await storeWith({ orders: ['\0'.repeat(400_000)] });
  atEnd(t, () => fixture.remove());
  const command = withManualTime(t, 'read', fixture.store, 'orders', '--json', '--follow');
  // Node discards the output of a child that ends while nobody listens for it.
  await new Promise((resolve) => command.child.stdout.on('readable', resolve));
  await command.pass(0);
  return command;
}

test('a change is awaited while its server is slow to take it and to answer', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  atEnd(t, () => server.close());
  await once(server, 'listening');
  const { child, pass, exited } = withManualTime(
    t,
    'batch',
    `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  );
  child.stdin.end(JSON.stringify({ appends: [{ stream: 's', records: [{ value: 'x'.repeat(8_000_000) }] }] }));
  const [request, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
  await pass(0);
  await pass(2 * QUIET_LOOKS_MAX);
  assert.equal(child.exitCode, null);
  await once(request.resume(), 'end');
  await pass(2 * QUIET_LOOKS_MAX);
  response.writeHead(200, { 'content-type': 'application/json' }).end('{"firstOffsets":[0]}');
  assert.deepEqual(await exited, [0, null]);
});

test('a follower ends although nobody reads its output', async (t) => {
  const { child, pass, exited } = await signalledFollower(t);
  while (child.exitCode === null) await pass(QUIET_LOOKS_MAX);
  assert.deepEqual(await exited, [143, null]);
});

test('a follower with a slow reader finishes, however long that takes', async (t) => {
  const { child, pass, exited } = await signalledFollower(t);
  let [unpaused, pauses] = [0, 0];
  for await (const chunk of child.stdout) {
    unpaused += (chunk as Buffer).length;
    // More than the buffers hold, so the command has written since the last pause.
    if (unpaused < 400_000) continue;
    [unpaused, pauses] = [0, pauses + 1];
    await pass(QUIET_LOOKS_MAX - 1);
  }
  assert.ok(pauses > 1, `${pauses} pauses`);
  assert.deepEqual(await exited, [0, null]);
});

test('as the first process of a container, a command with nothing to finish ends at once', async () => {
  const fixture = await storeWith({ orders: ['a'] });
  // An emitted signal is like one to such a process: without a listener, nothing happens.
  const asFirst = (signal: NodeJS.Signals, when: string): string =>
    `data:text/javascript,${encodeURIComponent(`
      Object.defineProperty(process, 'pid', { value: 1 });
      ${when} process.nextTick(() => process.emit('${signal}', '${signal}')));`)}`;
  const reading = "process.stdin.on('newListener', (name) => name === 'readable' &&";
  assert.equal((await runInterrupted(asFirst('SIGTERM', reading), 'batch', fixture.store)).code, 143);
  assert.equal((await runInterrupted(asFirst('SIGINT', reading), 'batch', fixture.store)).code, 130);
  const { code, stderr } = await runInterrupted(asFirst('SIGTERM', reading), 'ingest', fixture.store, 'orders');
  assert.equal(code, 1);
  assert.match(stderr, ABORTED);
  fixture.remove();
});
