/** Reading through a URL: every record once, or an error, whatever happens to the connection. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { RemoteStore } from '../../../src/products/cli/remote/remote-store.ts';
import type { StreamAccess } from '../../../src/products/cli/store-access.ts';
import { serve } from '../../../src/server.ts';
import { served, type ServedStore } from '../../server/server-fixture.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { watchedStores } from '../../support/watched-stores.ts';
import { finished, nextLines } from '../cli-process.ts';
import { filesOf, flipByte } from '../corruption.ts';
import { proxiedStream, remoteStream, startCommand } from './remote-fixture.ts';

const VALUES = Array.from({ length: 200 }, (_, index) => `é ${index}`);
const PRINTED = `${VALUES.join('\n')}\n`;
const isRead = ({ url }: { readonly url: string }): boolean => url.includes('/records');

async function readAll(stream: StreamAccess, each?: () => Promise<unknown>): Promise<string> {
  let printed = '';
  for await (const text of stream.lines({ from: 'first', json: false })) {
    printed += text.toString();
    await each?.();
  }
  return printed;
}

function followed(site: ServedStore): Promise<void> {
  return until('a follower', async () => (await site.get('/v1/overview')).json()['followers'] === 1);
}

test('an answer that breaks off is resumed, and one that never gets anywhere is an error', async (t) => {
  const { proxy, local, remote } = await proxiedStream(t);
  await local.appendMany(VALUES);
  proxy.plan((request) => (isRead(request) ? { kind: 'cut', at: 2_000 } : undefined));
  assert.equal(await readAll(remote), PRINTED);
  assert.ok(proxy.log.filter(isRead).length > 3);
  await local.append('x'.repeat(4_000));
  await assert.rejects(readAll(remote), { code: 'ERR_MILLRACE_UNAVAILABLE', message: /broke off/ });
});

for (const kind of ['local', 'shared']) {
  for (const follows of [false, true]) {
    test(`a resumed ${follows ? 'follower' : 'read'} of a ${kind} feed misses only what went since it began`, async (t) => {
      const { store } = await served(t);
      const { writer, reader } = kind === 'local' ? { writer: store, reader: store } : await watchedStores(t);
      const server = await serve(reader, { port: 0 });
      const proxy = new FaultProxy(server.url);
      const remote = new RemoteStore(await proxy.listen());
      atEnd(t, () =>
        remote[Symbol.asyncDispose]()
          .then(() => proxy.close())
          .then(() => server.close()),
      );
      await writer.feed('f', { prefix: '' });
      await (await writer.stream('kept')).appendMany(VALUES);
      for (const name of ['deleted', 'trimmed', 'kept', 'later']) await (await writer.stream(name)).append(name);
      await writer.deleteStream('deleted');
      await (await writer.stream('trimmed')).trim(1);
      proxy.plan(({ url }) => (/records|follow/.test(url) ? { kind: 'cut', at: 8_000 } : undefined));
      const missed = async (meanwhile?: () => Promise<unknown>): Promise<number[]> => {
        const positions = new Set<number>();
        const following = follows && { followUntil: t.signal, to: VALUES.length + 4 };
        const skipped = (position: number): void => void positions.add(position);
        const feed = await remote.feed('f');
        for await (const _ of feed.lines({ from: 'first', json: false, skipped, ...following })) await meanwhile?.();
        return [...positions];
      };
      assert.deepEqual(await missed(), []);
      assert.ok(proxy.log.some(({ url }) => /from=\d/.test(url)));
      assert.deepEqual(await missed(() => writer.deleteStream('later')), [VALUES.length + 3]);
    });
  }
}

test('a backward read resumes below its last record, and ends where a trim has moved the start', async (t) => {
  const { proxy, local, remote } = await proxiedStream(t);
  await local.appendMany(VALUES);
  proxy.plan((request) => (isRead(request) ? { kind: 'cut', at: 2_000 } : undefined));
  let printed = '';
  for await (const text of remote.lines({ from: 'last', reverse: true, json: false })) {
    printed += text.toString();
    await Promise.all([local.append('newer'), local.trim(10)]);
  }
  assert.equal(printed, `${VALUES.slice(10).reverse().join('\n')}\n`);
  assert.ok(proxy.log.filter(isRead).length > 3);
});

test('an answer that was cut between two records and looks whole is resumed', async (t) => {
  const { proxy, local, remote } = await proxiedStream(t);
  await local.appendMany(VALUES);
  const headers = { 'content-type': 'application/x-ndjson' };
  const body = `{"offset":0,"timestamp":0,"key":null,"value":"${VALUES[0]}"}\n`;
  proxy.plan(({ url }) => (url.includes('from=first') ? { kind: 'answer', status: 200, headers, body } : undefined));
  assert.equal(await readAll(remote), PRINTED);
  assert.ok(proxy.log.some(({ fault }) => fault === 'answer'));
});

test('records that an aborted answer took with it are fetched one by one', async (t) => {
  const { proxy, local, remote } = await proxiedStream(t);
  await local.appendMany(['a', 'b']);
  proxy.plan((request) => (isRead(request) && !request.url.endsWith('limit=1') ? { kind: 'lostReply' } : undefined));
  assert.equal(await readAll(remote), 'a\nb\n');
});

test('a read ends where the stream ended when it began', async (t) => {
  const { proxy, local, remote } = await proxiedStream(t);
  await local.appendMany(VALUES);
  proxy.plan((request) => (isRead(request) ? { kind: 'cut', at: 2_000 } : undefined));
  assert.equal(await readAll(remote, () => local.appendMany(VALUES)), PRINTED);
});

test('an error midway has its own code', async (t) => {
  const site = await served(t);
  for (const values of [VALUES, ['x'.repeat(10_000)]]) {
    await (await site.store.stream('s', { compression: 'none' })).appendMany(values);
    await site.reopen();
  }
  for (const segment of filesOf(site.folder.dir, '.seg')) {
    const position = readFileSync(segment).indexOf('x'.repeat(100));
    if (position >= 0) flipByte(segment, position);
  }
  const remote = await remoteStream(t, site.server.url);
  let pages = 0;
  await assert.rejects(
    readAll(remote, () => Promise.resolve((pages += 1))),
    { code: 'ERR_MILLRACE_SEGMENT_CORRUPT' },
  );
  assert.ok(pages > 0);
});

test('a follower outlives restarts of the server, also before its first record, and Ctrl-C ends it', async (t) => {
  const site = await served(t);
  const local = await site.store.stream('s');
  await local.append('old');
  const port = Number(new URL(site.server.url).port);
  const child = startCommand(t, 'read', site.server.url, 's', '--follow', '--from', 'next');
  for (const value of ['one', 'two']) {
    await followed(site);
    await site.server.close();
    await local.append(value);
    await once(child.stderr, 'readable');
    assert.match(String(child.stderr.read()), /note: .*retrying until Ctrl-C/);
    site.server = await serve(site.store, { port });
    assert.deepEqual(await nextLines(child, 1), [value]);
  }
  await local.append('three');
  assert.deepEqual(await nextLines(child, 1), ['three']);
  child.kill('SIGINT');
  assert.deepEqual(await finished(child), { code: 0, stdout: '', stderr: '' });
});

test('a follower that the server has no room for is refused', async (t) => {
  const remote = await remoteStream(t, (await served(t, { maxFollowers: 0 })).server.url);
  const lines = remote.lines({ from: 'next', json: false, followUntil: new AbortController().signal });
  await assert.rejects(lines[Symbol.asyncIterator]().next(), { code: 'ERR_MILLRACE_TOO_MANY_REQUESTS' });
});

test('a follower ends when its stream is deleted', async (t) => {
  const site = await served(t);
  const remote = await remoteStream(t, site.server.url);
  const stop = new AbortController();
  atEnd(t, () => stop.abort());
  const lines = remote.lines({ from: 'next', json: false, followUntil: stop.signal })[Symbol.asyncIterator]();
  const ended = assert.rejects(lines.next(), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
  await followed(site);
  await site.store.deleteStream('s');
  await ended;
});

test('a follower reports a truncation of what it has printed that happened while the server was away', async (t) => {
  const site = await served(t);
  const local = await site.store.stream('s');
  await local.appendMany(['old0', 'old1']);
  const port = Number(new URL(site.server.url).port);
  const child = startCommand(t, 'read', site.server.url, 's', '--follow');
  const whileAway = async (after: number, ...values: string[]): Promise<void> => {
    await site.server.close();
    await local.truncate({ after });
    await local.appendMany(values);
    site.server = await serve(site.store, { port });
  };
  assert.deepEqual(await nextLines(child, 2), ['old0', 'old1']);
  await whileAway(1, 'old2');
  assert.deepEqual(await nextLines(child, 1), ['old2']);
  await whileAway(0, 'new1', 'new2', 'new3');
  const { code, stdout, stderr } = await finished(child);
  assert.deepEqual([code, stdout], [1, '']);
  assert.match(stderr, /ERR_MILLRACE_STREAM_TRUNCATED/);
});

for (const reverse of [false, true]) {
  test(`a read does not resume in records that have replaced its own: reverse ${reverse}`, async (t) => {
    const { proxy, local, remote } = await proxiedStream(t);
    await local.appendMany(VALUES);
    proxy.plan((request) => (isRead(request) ? { kind: 'cut', at: 2_000 } : undefined));
    const reading = async (): Promise<void> => {
      for await (const text of remote.lines({ from: reverse ? 'last' : 'first', reverse, json: false })) {
        assert.doesNotMatch(text.toString(), /new/);
        await local.truncate({ after: -1 });
        await local.appendMany(VALUES.map(() => 'new'));
      }
    };
    await assert.rejects(reading(), { code: 'ERR_MILLRACE_STREAM_TRUNCATED' });
  });
}

for (const follows of [false, true]) {
  test(`a reader resumes with the evidence of its last record: follow ${follows}`, async (t) => {
    const { site, proxy, local, remote } = await proxiedStream(t);
    await local.appendMany(VALUES);
    const tokens = new Map<number, string>();
    proxy.plan(({ url, headers }) => {
      const from = /from=(\d+)/.exec(url)?.[1];
      if (from !== undefined) tokens.set(Number(from), String(headers[follows ? 'last-event-id' : 'millrace-history']));
      return url.includes('from=') ? { kind: 'cut', at: 8_000 } : undefined;
    });
    const following = follows && { followUntil: new AbortController().signal };
    let printed = '';
    for await (const text of remote.lines({ from: 'first', limit: VALUES.length, json: false, ...following })) {
      printed += text.toString();
    }
    assert.equal(printed, PRINTED);
    assert.ok(tokens.size > 0);
    const { text } = await site.get(`/v1/streams/s/follow?history=true&from=0&limit=${VALUES.length}`);
    for (const [from, token] of tokens)
      assert.ok(text.includes(follows ? `id: ${token}\n` : `id: ${from - 1}:${token}_`), token);
  });
}
