/** Feeds on the command line, and the reports of a store that has hidden streams. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { serve } from '../../src/server.ts';
import { served } from '../server/server-fixture.ts';
import { StoreFolder } from '../support/test-store.ts';
import { leaveWaiting } from '../support/waiting-records.ts';
import { CliHost, finished, nextLines } from './cli-process.ts';
import { startCommand } from './remote/remote-fixture.ts';

const host = new CliHost();
after(() => host.end());

async function output(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await host.run(args);
  assert.equal(code, 0, stderr);
  return stdout;
}

for (const place of ['directory', 'URL']) {
  test(`a feed is declared, read, tracked and deleted through a ${place}`, async (t) => {
    const { store, server, folder } = await served(t);
    await (await store.stream('o-1')).appendMany(['a', 'b']);
    await (await store.stream('o-2')).appendMany([{ value: 'c', timestamp: 5 }]);
    if (place === 'directory') await store.close();
    const at = place === 'URL' ? server.url : folder.dir;
    assert.match(await output('feeds', at, 'f ?', '--prefix', 'o-'), /next position +3/);
    assert.match(await output('feeds', at), /f \? +"o-"/);
    const feed = [at, '--feed', 'f ?'];
    assert.equal(await output('read', ...feed), 'a\nb\nc\n');
    assert.equal(await output('read', ...feed, '--from', '1', '--to', '2', '--follow'), 'b\n');
    const line = '{"position":2,"stream":"o-2","offset":0,"timestamp":5,"key":null,"value":"c"}\n';
    assert.equal(await output('read', ...feed, '--from', '2', '--json'), line);
    assert.match(await output('offsets', ...feed, '--set', 'c=0'), /position +lag\nc +0 +2/);
    assert.match((await host.run(['read', ...feed, '--from', '4'])).stderr, /OFFSET_OUT_OF_RANGE/);
    for (const wrong of ['--reverse', '--from=last', '--to=@2026-01-01']) {
      assert.equal((await host.run(['read', ...feed, wrong])).code, 2, wrong);
    }
    await output('trim', at, 'o-1', '1');
    for (const more of [[], ['--from', '1']]) {
      const { code, stdout, stderr } = await host.run(['read', ...feed, ...more]);
      assert.deepEqual([code, stdout, stderr], [0, 'b\nc\n', '']);
    }
    for (const more of [[], ['--follow', '--to', '3']]) {
      const { code, stdout, stderr } = await host.run(['read', ...feed, '--from', '0', ...more]);
      assert.deepEqual([code, stdout], [1, 'b\nc\n']);
      assert.match(stderr, /OFFSET_OUT_OF_RANGE: the output lacks records .* position 0;/);
      assert.equal(/^millrace: warning: skipping records .* position 0\n/.test(stderr), more.length > 0);
    }
    assert.equal((await host.run(['feeds', at, '--prefix', 'o-'])).code, 2);
    await output('feeds', at, 'f ?', '--delete');
    assert.match((await host.run(['feeds', at, 'f ?', '--delete'])).stderr, /there is no feed/);
    assert.match((await host.run(['read', ...feed])).stderr, /there is no feed/);
  });
}

test('a follower waits for a server that restarts, and fails if its feed was replaced', async (t) => {
  const site = await served(t);
  const { store } = site;
  await store.feed('f', { prefix: '' });
  await (await store.stream('s')).append('a');
  const child = startCommand(t, 'read', site.server.url, '--feed', 'f', '--follow');
  const restart = async (meanwhile: () => Promise<unknown>): Promise<void> => {
    const port = Number(new URL(site.server.url).port);
    await site.server.close();
    await meanwhile();
    site.server = await serve(store, { port });
  };
  assert.deepEqual(await nextLines(child, 1), ['a']);
  await restart(async () => (await store.stream('t')).append('b'));
  assert.deepEqual(await nextLines(child, 1), ['b']);
  await restart(() => store.deleteFeed('f').then(() => store.feed('f', { prefix: '' })));
  assert.match((await finished(child)).stderr, /STREAM_NOT_FOUND.*declared again/);
});

test('no report counts the index as a stream, or its pages as records', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await store.feed('f', { prefix: '' });
  for (const value of ['a', 'b', 'c']) await (await store.stream('s')).append(value);
  const dir = folder.kill();
  const [[flushed]] = (await Promise.all([once(store, 'flush'), store.flush()])) as [{ records: number }[], unknown];
  const { flush, appends } = store.stats();
  assert.deepEqual([flushed?.records, flush?.records, appends?.records], [3, 3, 3]);
  for (const args of [
    ['ls', dir],
    ['feeds', dir, 'f'],
  ]) {
    assert.match(await output(...args, '--json'), /"unflushedRecords": ?3\s*\}\s*$/, args[0]);
  }
  assert.equal(await output('read', dir, '--feed', 'f'), 'a\nb\nc\n');
  const target = join(folder.parent, 'backups');
  for (const args of [
    ['recover', dir],
    ['backup', dir, target],
    ['backups', target],
    ['backups', target, '--verify'],
    ['restore', target, join(folder.parent, 'restored')],
    ['verify', dir],
    ['ls', dir],
  ]) {
    const report = await output(...args, '--json');
    assert.match(report, /"records": ?3\b/, args[0]);
    assert.doesNotMatch(report, /"streams": ?2|feed\//, args[0]);
  }
});

test('mistakes are refused, and the error says what to write', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await store.feed('f', { prefix: '' });
  await store.stream('empty');
  await (await store.stream('s')).append('a');
  const dir = folder.kill();
  const says = async (expected: RegExp, command: string, ...args: readonly string[]): Promise<void> => {
    const { stderr } = await host.run([command, dir, ...args]);
    assert.match(stderr, expected);
    assert.equal(stderr.split('\n').length, 2, stderr);
  };
  await says(/STREAM_NOT_FOUND.*it is a feed/, 'info', 'f');
  await says(/STREAM_NOT_FOUND.*not a pattern.*--prefix/, 'read', 's*');
  for (const [expected, command, ...args] of [
    [/not a pattern.*write "s"/, 'feeds', 'g', '--prefix', 's*'],
    [/ends in .gz.*uncompressed NDJSON/, 'export', 'empty', '-o', join(folder.parent, 'x.gz')],
    [/--from must not be after --to/, 'export', 'empty', '--from=1', '--to=0'],
    [/--from must not be after --to/, 'read', 's', '--from=1', '--to=0'],
    [/--from must not be after --to/, 'read', '--feed', 'f', '--from=1', '--to=0'],
  ] as const) {
    const { code, stderr } = await host.run([command, dir, ...args]);
    assert.equal(code, 2, stderr);
    assert.match(stderr, expected);
  }
});

test('a read through a server fails for records that go after its answer has begun', async (t) => {
  const { store, server } = await served(t, {}, { wal: { slots: 2, slotBytes: 4 * 1024 * 1024 } });
  const feed = await store.feed('all', { prefix: '' });
  const [kept, lost] = [await store.stream('kept'), await store.stream('lost')];
  // As JSON, these are more than the server reads ahead.
  await kept.appendMany(Array<string>(300).fill('\0'.repeat(6_000)));
  await lost.append('lost');
  await kept.append('last');
  const readBatches = feed.readBatchesFor.bind(feed);
  t.mock.method(feed, 'readBatchesFor', async function* (...call: Parameters<typeof readBatches>) {
    for await (const batch of readBatches(...call)) {
      yield batch;
      await lost.trim(1);
    }
  });
  const { code, stdout, stderr } = await host.run(['read', server.url, '--feed', 'all']);
  assert.equal(code, 1);
  assert.equal(stdout.replaceAll('\0', ''), `${'\n'.repeat(300)}last\n`);
  assert.match(stderr, /lacks records .* position 300;/);
});

test('a read through a server does not fail for a stream that was deleted before a long answer', async (t) => {
  const { store, server } = await served(t, {}, { wal: { slots: 2, slotBytes: 4 * 1024 * 1024 } });
  await store.feed('all', { prefix: '' });
  await (await store.stream('kept')).appendMany(Array<string>(300).fill('\0'.repeat(6_000)));
  await (await store.stream('lost')).append('lost');
  await store.deleteStream('lost');
  assert.equal((await output('read', server.url, '--feed', 'all')).replaceAll('\0', ''), '\n'.repeat(300));
  for (const route of ['records', 'follow'])
    assert.equal((await fetch(`${server.url}/v1/feeds/all/${route}?reading=x`)).status, 400);
});

test('offsets shows waiting records and dead letters, and no listing shows where they are kept', async (t) => {
  const { store, server, folder } = await served(t);
  const stream = await store.stream('s');
  await stream.appendMany(['a', 'b', 'c']);
  await stream.storeOffset('billing', 1, { durable: true });
  await leaveWaiting(stream);
  for (const place of [server.url, folder.dir]) {
    const output = await host.succeed(['offsets', place, 's']);
    assert.match(
      output,
      /\nlast error +\w.*\nfailed at .*, attempt 1\nnext retry +\d.*\ndead letters in +dead.s.deliver\n$/,
    );
    assert.deepEqual(output.split('\n').slice(0, 4), [
      'consumer  offset  lag  waiting  dead letters',
      'billing        1    1        -             -',
      'deliver        2    2        2             1',
      '',
    ]);
    assert.doesNotMatch(await host.succeed(['ls', place]), /millrace-consumer/);
    assert.doesNotMatch(await host.succeed(['export', place, '--prefix', '']), /millrace-consumer/);
  }
});
