/** Seconds where milliseconds are due, and the ordinary programs beside each refusal. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { consume } from '../../src/products/consume/index.ts';
import type { ReadOptions, StreamOptions } from '../../src/index.ts';
import { CliHost } from '../cli/cli-process.ts';
import { atEnd } from '../support/at-end.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';

const HOUR = 3_600_000;
const JANUARY_1970 = 1_700_000_000;
const IN_SECONDS = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'looks like seconds');

function valuesOf(records: AsyncIterable<{ readonly value: unknown }>): Promise<number[]> {
  return Array.fromAsync(records, ({ value }) => Number(value));
}

test('a bound in seconds is refused, and a Date, text and other numbers are taken', async (t) => {
  const store = await openStore(t);
  const [feed, stream] = [await store.feed('all', { prefix: '' }), await store.stream('s')];
  const times = [5, JANUARY_1970, Date.UTC(2020, 0, 2), Date.now() - 2 * HOUR, Date.now()];
  await stream.appendMany(times.map((timestamp, index) => ({ value: `${index}`, timestamp })));
  const readers: ((options: Pick<ReadOptions, 'since' | 'until'>) => Promise<number[]>)[] = [
    ...[stream, stream.json(), feed, feed.json()].map(
      (source) => async (options: object) => valuesOf(source.read(options)),
    ),
    async ({ since }) => valuesOf(stream.read({ from: { timestamp: since! } })),
  ];
  for (const read of readers) {
    for (const since of [1e9, JANUARY_1970 + 0.5, 1e10 - 1]) await assert.rejects(read({ since }), IN_SECONDS);
    for (const since of ['1700000000000', '', 'soon', '-1h', '12/01/2026'])
      await assert.rejects(read({ since }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'cannot be'));
    for (const since of [6, 1e9 - 1, new Date(JANUARY_1970), '1970-01-20'])
      assert.deepEqual(await read({ since }), [1, 2, 3, 4]);
    for (const since of [1e10, '2020-01-01T12:00:00Z']) assert.deepEqual(await read({ since }), [2, 3, 4]);
    for (const since of ['1h', Temporal.Duration.from({ hours: 1 })]) assert.deepEqual(await read({ since }), [4]);
    for (const since of ['1767225600000', 'yesterday', '2026-02-30', {} as never])
      await assert.rejects(read({ since }), { message: /^(?!.*(@|unit)).* a number of milliseconds.*"2026-.*"1h"/ });
  }
  for (const read of readers.slice(0, -1)) {
    await assert.rejects(read({ until: JANUARY_1970 }), IN_SECONDS);
    assert.deepEqual(await read({ since: 'PT3H', until: '1h' }), [3]);
  }
  const from = { timestamp: new Date(JANUARY_1970) };
  assert.deepEqual(await valuesOf(stream.read({ from, reverse: true })), [1, 0]);
});

test('a limit in seconds is refused, whether or not the stream exists', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('old');
  const limits = (time: number | string): StreamOptions[] => [
    { retention: { maxAge: time } },
    { deletionDeadline: time },
    { keyCompaction: { tombstoneRetention: time } },
  ];
  for (const ifNew of [86_400, 604_800, 2_592_000, 100 * 86_400, 31_536_000].flatMap(limits)) {
    await assert.rejects(stream.configure(ifNew), IN_SECONDS);
    for (const name of ['old', 'new']) await assert.rejects(store.stream(name, { ifNew }), IN_SECONDS);
  }
  assert.equal(await store.findStream('new'), undefined);
  for (const options of [1_500, 90_000, '72m', '86400ms', 7 * 24 * HOUR].flatMap(limits)) {
    await stream.configure(options);
    await stream.configure(stream.config);
    await stream.configure({ retention: { ...stream.config.retention, maxBytes: '1GiB' } });
  }
  const folder = new StoreFolder(t);
  await assert.rejects(folder.open({ replica: { target: `${folder.dir}-replica`, retain: 604_800 } }), IN_SECONDS);
});

test('a time of compaction in seconds is refused, but not with a unit or where the store remembers it', async (t) => {
  const folder = new StoreFolder(t);
  for (const name of ['tombstoneRetention', 'deleteGrace', 'maxAge'] as const) {
    await assert.rejects(folder.open({ compaction: { [name]: 604_800 } }), IN_SECONDS);
    for (const time of [24 * HOUR, '604800ms']) await (await folder.open({ compaction: { [name]: time } })).close();
    await using store = await folder.open({ compaction: { targetBytes: 604_800 } });
    assert.equal(store.catalogue.compaction[name], 604_800);
  }
});

test('a stream that has such a limit keeps working, and passes it to its dead letters', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s', { ifNew: { deletionDeadline: '604800ms' } });
  await stream.configure({ compression: 'lz4' });
  await stream.append('no JSON');
  await consume(stream.json(), 'c', () => undefined, { untilIdle: true, failed: () => undefined });
  assert.equal((await store.stream('dead.s.c')).config.deletionDeadline, 604_800);
});

test('commands believe a date in January 1970, and a limit with a unit', async (t) => {
  const [folder, host] = [new StoreFolder(t), new CliHost()];
  atEnd(t, () => host.end());
  const store = await folder.open();
  await (await store.stream('s')).append('early', { timestamp: JANUARY_1970 });
  await store.close();
  const range = ['--from', '@1970-01-20', '--since', '1970-01-20', '--until', '1970-01-22'];
  assert.match(await host.succeed(['read', folder.dir, 's', ...range]), /early/);
  await host.succeed(['configure', folder.dir, 's', '--deletion-deadline', '604800ms']);
  assert.equal((await (await folder.open()).stream('s')).config.deletionDeadline, 604_800);
});
