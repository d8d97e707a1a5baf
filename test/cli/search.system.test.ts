/** `read --prefix`, `--count`, `--last` and `tail`, beside the writer and through its server. */
import assert from 'node:assert/strict';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { after, test, type TestContext } from 'node:test';
import { KIB } from '../../src/limits/limits.ts';
import { storeAccessOf } from '../../src/products/cli/directory-access.ts';
import { lastOfFeed } from '../../src/products/cli/last-records.ts';
import { RemoteStore } from '../../src/products/cli/remote/remote-store.ts';
import { fill, T0 } from '../search/searches.ts';
import { linesOf, served } from '../server/server-fixture.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { CliHost, finished } from './cli-process.ts';
import { startCommand } from './remote/remote-fixture.ts';

const host = new CliHost();
after(() => host.end());

const numbersIn = (lines: string): unknown[] => linesOf(lines).map((line) => line['n']);
const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, index) => from + index * step);
const lineOf = (n: number): string =>
  JSON.stringify({ n, level: n % 3 === 0 ? 50 : 30, msg: n % 2 ? 'ok' : 'timeout' });

/** The records 0 to 29 alternate between two streams, and are a minute apart. The last ten are only in the WAL. */
async function logs(t: TestContext, way: string) {
  const site = await served(t);
  const { store } = site;
  await store.feed('all', { prefix: 'logs.' });
  await (await store.stream('other')).append(lineOf(0));
  const streams = [await store.stream('logs.even'), await store.stream('logs.odd')];
  const now = Date.now();
  for (const n of range(0, 30)) {
    await streams[n % 2]!.append(lineOf(n), { timestamp: now - (29.5 - n) * 60_000 });
    if (n === 19) await store.flush();
  }
  const place = way === 'server' ? site.server.url : site.folder.dir;
  const run = (command: string, rest: string) => host.succeed([command, place, ...rest.split(' ')]);
  return { store, place, run };
}

for (const way of ['directory', 'server']) {
  test(`read prints and counts the same records of a prefix, a feed and a stream, through a ${way}`, async (t) => {
    const { run } = await logs(t, way);
    for (const [rest, wanted] of [
      ['--prefix logs.', range(0, 30)],
      ['--prefix logs. --since 20m --where level>=50 --contains timeout', [12, 18, 24]],
      ['--prefix logs. --until 20m --reverse --limit 3', [9, 8, 7]],
      ['--prefix logs. --where level=50 --last 3', [21, 24, 27]],
      ['--prefix logs.o --last 99 --limit 2', [1, 3]],
      ['--prefix logs. --last 0', []],
      ['--prefix logs. --limit 0', []],
      ['--prefix logs. --key none --last 3', []],
      ['--prefix= --where n=0', [0, 0]],
      ['--feed all', range(0, 30)],
      ['--feed all --where level=50 --last 3', [21, 24, 27]],
      ['--feed all --from 5 --to 9 --contains ok', [5, 7]],
      ['--feed all --key none --last 3', []],
      ['logs.odd', range(1, 30, 2)],
      ['logs.odd --last 2', [27, 29]],
      ['logs.odd --where level=50 --last 99', [3, 9, 15, 21, 27]],
      ['logs.odd --from 2 --reverse', [5, 3, 1]],
    ] as const) {
      assert.deepEqual(numbersIn(await run('read', rest)), wanted, rest);
      assert.equal(await run('read', `${rest} --count`), `${wanted.length}\n`, rest);
    }
    assert.equal(await run('read', '--prefix logs. --count --json'), '{"count":30}\n');
    const [record] = linesOf(await run('read', 'logs.odd --last 1 --json'));
    assert.deepEqual(linesOf(await run('read', '--prefix logs. --last 1 --json')), [{ stream: 'logs.odd', ...record }]);
    const exported = linesOf(await run('export', '--prefix logs. --since 20m --where level>=50 --contains ok'));
    assert.deepEqual(
      exported.map(({ value }) => value),
      [15, 21, 27].map((n) => JSON.parse(lineOf(n)) as unknown),
    );
  });

  test(`tail goes from the last records to new ones without a gap or a repeat, through a ${way}`, async (t) => {
    const { store, place } = await logs(t, way);
    const cases = [
      [['logs.even'], [...range(10, 30, 2), 30, 32]],
      [
        ['logs.even', '-f', '-n', '2', '--where', 'level=50'],
        [18, 24, 30],
      ],
      [
        ['--feed', 'all', '-n', '1'],
        [29, 30, 32, 33],
      ],
      [
        ['--prefix', 'logs.', '-n2', '--where', 'level=50'],
        [24, 27, 30, 33],
      ],
    ] as const;
    const tails = cases.map(([args]) => {
      const child = startCommand(t, 'tail', place, ...args);
      const tail = { child, printed: '', errors: text(child.stderr) };
      child.stdout.on('data', (chunk: Buffer) => (tail.printed += chunk.toString()));
      return tail;
    });
    await until('the old records', async () => tails.every(({ printed }) => printed !== ''));
    // New records need not have later timestamps.
    await (await store.stream('logs.even')).appendMany([30, 32].map((n) => ({ value: lineOf(n), timestamp: T0 })));
    await (await store.stream('logs.new')).append(lineOf(33));
    for (const [index, tail] of tails.entries()) {
      const wanted = cases[index]![1];
      await until('the new records', async () => tail.printed.split('\n').length > wanted.length);
      const closed = once(tail.child, 'close');
      tail.child.kill('SIGINT');
      assert.deepEqual([(await closed)[0], await tail.errors, numbersIn(tail.printed)], [0, '', wanted]);
    }
  });

  test(`the last records of a feed are those that still exist, through a ${way}`, async (t) => {
    const { store, run } = await logs(t, way);
    await store.deleteStream('logs.odd');
    assert.deepEqual(numbersIn(await run('read', '--feed all --last 3')), [24, 26, 28]);
    assert.deepEqual(numbersIn(await run('tail', '--prefix logs. -n 3 --limit 3')), [24, 26, 28]);
  });

  test(`wrong uses say what works, through a ${way}`, async (t) => {
    const { place, run } = await logs(t, way);
    for (const [line, exit, message] of [
      ['tail --prefix logs.e', 1, /NOT_FOUND: .*"millrace feeds <store> <name> --prefix 'logs\.e'"/],
      ['read --prefix log --follow', 1, /none has the prefix "log"/],
      ['tail', 2, /name a stream, or specify --prefix/],
      ['read other --prefix logs.', 2, /either a stream or --prefix/],
      ['read --prefix logs.*', 2, /not a pattern/],
      ['read --prefix logs. --from 3', 2, /cannot be used with/],
      ['read other --count --follow', 2, /cannot be used with/],
      ['tail other -n -1', 2, /non-negative integer/],
      ['read --prefix lgos.', 0, /^millrace: warning: no stream's name starts with "lgos\."\n$/],
    ] as const) {
      const { code, stderr } = await host.run(line.split(' ').toSpliced(1, 0, place));
      assert.match(stderr, message, line);
      assert.equal(code, exit, line);
    }
    if (way === 'directory') {
      assert.match((await host.run(['feeds', place, 'e', '--prefix', 'logs.e'])).stderr, /pass the URL of its server/);
      return;
    }
    await run('feeds', 'e --prefix logs.e');
    assert.deepEqual(numbersIn(await run('tail', '--prefix logs.e -n 2 --limit 2')), [26, 28]);
  });
}

test("the work to find a feed's last records grows with their distance from its end, not with the feed", async (t) => {
  const { store } = await served(t);
  await store.feed('f', { prefix: 's' });
  await fill(store, 1, 20_000, (_, n) => ({ timestamp: T0, value: JSON.stringify({ rare: n % 1_000 === 0 }) }));
  const feed = await storeAccessOf(store).feed('f');
  const { mock } = t.mock.method(feed, 'places');
  for (const [count, where, from, lowest] of [
    [10, undefined, 19_990, 19_744],
    [3, { rare: true }, 17_000, 14_624],
    [99, { rare: true }, 0, 0],
    [1, { rare: 'never' }, 20_000, 0],
  ] as const) {
    assert.deepEqual(await lastOfFeed(feed, count, { where }, undefined), { from, end: 20_000 });
    assert.equal(mock.calls.at(-1)!.arguments[0].from, lowest);
  }
});

test('a search through a server joins its pages, and ends although records keep coming', async (t) => {
  const { store, server } = await served(t, {}, { wal: { slotBytes: '8MiB' } });
  await fill(store, 2, 100, (_, index) => ({ timestamp: T0 + index, value: 'x'.repeat(64 * KIB) }));
  await using remote = new RemoteStore(server.url);
  const counts = [];
  for await (const page of remote.search({ prefix: 's', limit: 1_000 })) {
    counts.push(page.text.length / (64 * KIB + 1));
    await (await store.stream('s0')).append('new');
  }
  assert.deepEqual(counts, [128, 72]);
});

/** A proxy that passes on the headers of millrace but no length, and what `change` makes of each answer's body. */
async function proxyOf(t: TestContext, url: string, change: (path: string, body: string) => string | undefined) {
  const proxy = createServer(({ url: path = '' }, response) => {
    get(url + path, (answer) => {
      const { 'content-length': _length, ...headers } = answer.headers;
      void text(answer).then((body) => {
        const changed = change(path, body);
        if (changed !== undefined) response.writeHead(answer.statusCode!, headers).end(changed);
      });
    });
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  atEnd(t, () => proxy.close().closeAllConnections());
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

test('a search loses nothing behind a proxy that cuts pages short', async (t) => {
  const { place } = await logs(t, 'server');
  const url = await proxyOf(t, place, (_, body) => body.match(/^(?:.*\n){0,7}/)![0]);
  assert.deepEqual(numbersIn(await host.succeed(['read', url, '--prefix', 'logs.'])), range(0, 30));
});

test('Ctrl-C ends tail while it still looks for the last records', async (t) => {
  const { place } = await logs(t, 'server');
  let held = 0;
  const url = await proxyOf(t, place, (path, body) => (path.includes('/records') ? void (held += 1) : body));
  const tails = [startCommand(t, 'tail', url, 'logs.odd'), startCommand(t, 'tail', url, '--feed', 'all')];
  await until('both reads', async () => held === 2);
  for (const child of tails) {
    const result = finished(child);
    child.kill('SIGINT');
    assert.deepEqual(await result, { code: 0, stdout: '', stderr: '' });
  }
});
