/** `since` and `until` over HTTP, and from the command line with and without a server. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MIB } from '../../src/limits/limits.ts';
import { CliHost } from '../cli/cli-process.ts';
import { linesOf, served } from './server-fixture.ts';

const PATH = '/v1/streams/s';
const DAY = 86_400_000;
const host = new CliHost();
after(() => host.end());

const offsetsIn = (text: string): unknown[] => linesOf(text).map(({ offset }) => offset);
const ofDay = (day: number) => ({ value: '1', timestamp: Date.UTC(2026, 0, day) });

test('pages and events hold the records of the times, also of feeds', async (t) => {
  const client = await served(t);
  await client.store.feed('f', { prefix: 's' });
  await (await client.store.stream('s')).appendMany([20, 10, 30, 15, 5, 12, 30].map(ofDay));
  const filter = 'since=2026-01-10T01:00:00+01:00&until=@2026-01-20';
  for (const [query, ...expected] of [
    ['limit=2', [1, 3], 'true'],
    ['from=4&limit=1', [5], 'false'],
    ['reverse=true&before=5', [3, 1], 'false'],
  ] as const) {
    const { text, headers } = await client.get(`${PATH}/records?${filter}&${query}`);
    assert.deepEqual([offsetsIn(text), headers['millrace-more']], expected);
  }
  const events = async (headers = {}) =>
    (await client.get(`${PATH}/follow?${filter}&to=7`, headers)).text.match(/(?<="offset":)\d/g);
  assert.deepEqual([await events(), await events({ 'last-event-id': '3' })], [['1', '3', '5'], ['5']]);
  assert.deepEqual(offsetsIn((await client.get(`/v1/feeds/f/records?${filter}`)).text), [1, 3, 5]);
  const followed = await client.get(`/v1/feeds/f/follow?${filter}&to=7`);
  assert.deepEqual(followed.text.match(/(?<="position":)\d/g), ['1', '3', '5']);
  for (const path of [
    `${PATH}/records?since=`,
    `${PATH}/follow?until=last`,
    '/v1/feeds/f/records?since=1y',
    '/v1/feeds/f/follow?since=1h&until=2h',
  ]) {
    const { status, code } = await client.get(path);
    assert.deepEqual([status, code], [400, 'ERR_MILLRACE_BAD_REQUEST'], path);
  }
  assert.match((await client.get(`${PATH}/records?since=-1h`)).text, /duration without a sign/);
});

test('read and export filter, and warn of times as places, with and without a server', async (t) => {
  const client = await served(t);
  await client.store.feed('f', { prefix: 's' });
  const stream = await client.store.stream('s');
  for (const days of [
    [10, 20, 30],
    [10, 20, 30],
  ]) {
    await stream.appendMany(days.map(ofDay));
    await client.store.flush();
  }
  const filter = '--since 2026-01-20 --until @2026-01-30';
  for (const store of [client.server.url, String(client.store.directory)]) {
    const run = (command: string, rest: string) => host.run([command, store, '--json', ...rest.split(' ')]);
    for (const [command, rest, offsets] of [
      ['read', 's --reverse', [4, 1]],
      ['read', 's --follow --limit 2', [1, 4]],
      ['read', '--feed f', [1, 4]],
      ['export', '--prefix s', [1, 4]],
    ] as const) {
      const { stdout, stderr } = await run(command, `${rest} ${filter}`);
      assert.deepEqual([offsetsIn(stdout), stderr], [offsets, '']);
    }
    for (const command of ['read', 'export']) {
      assert.match((await run(command, 's --from @2026-01-20 --to @2026-01-21')).stderr, /--until/);
    }
    assert.equal((await run('read', 's --since 1700000000')).code, 2);
  }
});

test('a relative bound that has passed a fixed one selects nothing, and swapped bounds are refused', async (t) => {
  const client = await served(t);
  await (await client.store.stream('s')).append('a');
  for (const [since, until, status] of [
    ['1h', '2020-01-01', 200],
    ['2999-01-01', '1h', 200],
    ['1h', '2h', 400],
    ['2021-01-01', '2020-01-01', 400],
  ] as const) {
    const answer = await client.get(`/v1/streams/s/records?since=${since}&until=${until}`);
    const { code, stdout } = await host.run(['read', client.server.url, 's', '--since', since, '--until', until]);
    assert.deepEqual([answer.status, code === 0, stdout], [status, status === 200, '']);
    if (status === 200) assert.equal(answer.text, '');
  }
});

test('a page that finds nothing for long says where to go on, and the command line does', async (t) => {
  const client = await served(t, {}, { compaction: false, wal: { slots: 2, slotBytes: 8 * MIB } });
  const stream = await client.store.stream('s');
  const match = ofDay(10);
  const value = Buffer.alloc(16_000);
  const around = Array.from({ length: 100 }, (_, index) => ({
    value,
    timestamp: match.timestamp + (index % 2 === 0 ? DAY : -DAY),
  }));
  for (const records of [[match], ...Array<typeof around>(45).fill(around), [match]]) await stream.appendMany(records);
  const page = (query: string) => client.get(`${PATH}/records?since=2026-01-10&until=2026-01-11&${query}`);
  for (const [reverse, start, offset] of [
    [false, 'from=1', 4_501],
    [true, 'before=4501', 0],
  ] as const) {
    const { text, headers } = await page(`reverse=${reverse}&${start}`);
    assert.deepEqual([text, headers['millrace-more']], ['', 'true']);
    const last = await page(`reverse=${reverse}&${String(headers['millrace-next'])}`);
    assert.deepEqual([offsetsIn(last.text), last.headers['millrace-more']], [[offset], 'false']);
  }
  const { stdout } = await host.run([
    'export',
    client.server.url,
    's',
    '--since',
    '2026-01-10',
    '--until',
    '2026-01-11',
  ]);
  assert.deepEqual(offsetsIn(stdout), [0, 4_501]);
});
