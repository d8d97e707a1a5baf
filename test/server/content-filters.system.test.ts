/** `key`, `where`, `contains` and durations over HTTP, and from the command line with and without a server. */
import assert from 'node:assert/strict';
import { after, test, type TestContext } from 'node:test';
import { MIB } from '../../src/limits/limits.ts';
import { CliHost } from '../cli/cli-process.ts';
import { linesOf, served } from './server-fixture.ts';

const HOUR = 3_600_000;
const host = new CliHost();
after(() => host.end());

const offsetsIn = (text: string): unknown[] => linesOf(text).map(({ offset }) => offset);

async function filled(t: TestContext) {
  const client = await served(t);
  await client.store.feed('f', { prefix: 's' });
  const values = ['{"to":"LAX","n":7}', '{"to":"a&b","n":"7"}', 'LAX', '{"to":"LAX","n":8}', '{"to":"ORD","n":7}'];
  const records = values.map((value, index) => ({
    value,
    key: `k${index % 2}`,
    timestamp: Date.now() - (4.5 - index) * HOUR,
  }));
  await (await client.store.stream('s')).appendMany(records);
  return client;
}

test('pages and events of streams and feeds hold the matching records', async (t) => {
  const client = await filled(t);
  for (const path of ['/v1/streams/s', '/v1/feeds/f']) {
    for (const [query, offsets] of [
      ['key=k1', [1, 3]],
      ['key=', []],
      ['where=n=7', [0, 1, 4]],
      [`where=${encodeURIComponent('{"n":7}')}`, [0, 4]],
      ['where=to=LAX&where=to%3Da%26b&where=n=7', [0, 1]],
      ['where=to=LAX&key=k1', [3]],
      ['where=n=7&limit=2', [0, 1]],
      ['where=n>=7&where=n<8', [0, 1, 4]],
      ['where=to!=[LAX,ORD]', [1]],
      ['contains=LAX', [0, 2, 3]],
      ['contains=LAX&contains=8', [3]],
      ['contains=a%26b&where=n=*', [1]],
      ['since=3h&until=PT1H', [2, 3]],
    ] as const) {
      assert.deepEqual(offsetsIn((await client.get(`${path}/records?${query}`)).text), offsets, query);
      const { text } = await client.get(`${path}/follow?from=first&to=5&${query}`);
      assert.deepEqual(text.match(/(?<="offset":)\d/g)?.map(Number) ?? [], offsets, query);
    }
    const { text } = await client.get(`${path}/follow?from=first&to=5&where=n=7`);
    const [, lastId = ''] = /id: (.*)\ndata/.exec(text) ?? [];
    const resumed = await client.get(`${path}/follow?from=first&to=5&where=n=7`, { 'last-event-id': lastId });
    assert.deepEqual(resumed.text.match(/(?<="offset":)\d/g), ['1', '4']);
    for (const query of ['where=n', 'where=n=7,8', 'where={', 'key=a&key=b']) {
      const { status, code } = await client.get(`${path}/records?${query}`);
      assert.deepEqual([status, code], [400, 'ERR_MILLRACE_BAD_REQUEST'], query);
    }
  }
});

test('read and export filter, with and without a server', async (t) => {
  const client = await filled(t);
  await client.store.flush();
  for (const store of [client.server.url, String(client.store.directory)]) {
    const run = (command: string, rest: string) => host.run([command, store, '--json', ...rest.split(' ')]);
    for (const [command, rest, offsets] of [
      ['read', 's --where n=7 --reverse', [4, 1, 0]],
      ['read', 's --where to=LAX --where to=a&b --last 2', [1, 3]],
      ['read', 's --key k0 --since 3h --follow --limit 2', [2, 4]],
      ['read', '--feed f --where {"n":7} --until 1h', [0]],
      ['read', 's --where n>7 --where n<9007199254740993 --contains LAX', [3]],
      ['read', 's --contains LA --contains X --last 2', [2, 3]],
      ['read', '--feed f --contains ORD --follow --limit 1', [4]],
      ['export', 's --where to~A --contains 7', [0]],
      ['export', 's --key k1 --where to=LAX', [3]],
    ] as const) {
      const { stdout, stderr } = await run(command, rest);
      assert.deepEqual([offsetsIn(stdout), stderr], [offsets, ''], rest);
    }
    const { code, stderr } = await run('read', 's --where n:7');
    assert.deepEqual([code, stderr.includes('field=value')], [2, true]);
  }
});

test('a page that finds nothing for long says where to go on, and the command line does', async (t) => {
  const client = await served(t, {}, { compaction: false, wal: { slots: 2, slotBytes: 8 * MIB } });
  await client.store.feed('f', { prefix: 's' });
  const stream = await client.store.stream('s');
  const others = Array<Buffer>(100).fill(Buffer.alloc(16_000));
  for (const records of [['{"n":1}'], ...Array<Buffer[]>(70).fill(others), ['{"n":1}']])
    await stream.appendMany(records);
  for (const path of ['/v1/streams/s', '/v1/feeds/f']) {
    const { text, headers } = await client.get(`${path}/records?where=n=1&from=1`);
    assert.deepEqual([text, headers['millrace-more']], ['', 'true']);
    const last = await client.get(`${path}/records?where=n=1&${String(headers['millrace-next'])}`);
    assert.deepEqual([offsetsIn(last.text), last.headers['millrace-more']], [[7_001], 'false']);
  }
  const { stdout } = await host.run(['read', client.server.url, '--feed', 'f', '--where', 'n=1', '--json']);
  assert.deepEqual(offsetsIn(stdout), [0, 7_001]);
});
