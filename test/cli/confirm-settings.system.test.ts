import assert from 'node:assert/strict';
import { after, suite, test, type TestContext } from 'node:test';
import { confirmSettings } from '../../src/products/cli/confirm-settings.ts';
import type { StreamSettings } from '../../src/products/cli/stream-settings.ts';
import type { RecordInput, Stream } from '../../src/index.ts';
import { Topics } from '../../src/products/kafka/topics/topics.ts';
import { served } from '../server/server-fixture.ts';
import { brokerContext } from '../support/kafka.ts';
import { openStore, StoreFolder } from '../support/test-store.ts';
import { CliHost } from './cli-process.ts';

const DAY = 86_400_000;
const host = new CliHost();
after(() => host.end());

async function streamWith(t: TestContext, records: readonly RecordInput[]): Promise<Stream> {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(records);
  return stream;
}

function aged(...days: number[]): RecordInput[] {
  return days.map((age) => ({ value: '0123456789', timestamp: Date.now() - age * DAY }));
}

/** Empty if the settings are taken. */
async function refusal(stream: Stream, settings: StreamSettings): Promise<string> {
  return confirmSettings(settings, await stream.info(), (options) => stream.read(options)).then(() => '', String);
}

suite('a setting that would remove records', () => {
  test('is refused with the count of those that a shorter age removes', async (t) => {
    const stream = await streamWith(t, aged(9, 8, 1));
    assert.match(
      await refusal(stream, { maxAge: 7 * DAY }),
      /--max-age 7d would remove 2 of the 3 records in s.*--yes/,
    );
    assert.match(await refusal(stream, { maxAge: 30 }), /30ms would remove 3 of/);
    assert.equal(await refusal(stream, { maxAge: 30, yes: true }), '');
    assert.equal(await refusal(stream, { maxAge: 10 * DAY }), '');
    assert.equal(await refusal(stream, { maxAge: Number.MAX_SAFE_INTEGER }), '');
    await stream.trim(2);
    assert.equal(await refusal(stream, { maxAge: 7 * DAY }), '');
  });

  test('knows that a young record keeps those behind it, and one from the far future does not', async (t) => {
    assert.equal(await refusal(await streamWith(t, aged(1, 9)), { maxAge: 7 * DAY }), '');
    assert.match(await refusal(await streamWith(t, aged(-9, 9, 1)), { maxAge: 7 * DAY }), /remove 2 of/);
    assert.equal(await refusal(await streamWith(t, aged(-9, 1)), { maxAge: 7 * DAY }), '');
  });

  test('may be a size below what the stream holds, unless the limit was as low before', async (t) => {
    const stream = await streamWith(t, aged(0, 0, 0));
    assert.match(await refusal(stream, { maxBytes: 10 }), /--max-bytes 10B would remove about 2 of.*now or later/);
    assert.equal(await refusal(stream, { maxBytes: 30, maxAge: 'none', deletionDeadline: 1 }), '');
    await stream.configure({ retention: { maxBytes: 10 } });
    assert.equal(await refusal(stream, { maxBytes: 10 }), '');
  });

  test('goes by the sizes of the newest records, which have to fill the limit', async (t) => {
    assert.equal(await refusal(await streamWith(t, aged(0, 0, 0)), { maxBytes: 25 }), '');
    const [small, large] = [{ value: 'x' }, { value: 'x'.repeat(98), headers: { h: 'x' } }];
    assert.equal(await refusal(await streamWith(t, [large, small, small]), { maxBytes: 10 }), '');
    assert.match(await refusal(await streamWith(t, [small, small, large]), { maxBytes: 100 }), /about 2 of/);
    const long = await streamWith(t, Array<RecordInput>(120_000).fill(small));
    assert.match(await refusal(long, { maxBytes: 105_000 }), /about 15,?000 of/);
  });

  test('may be the end of key compaction, under a size that then counts replaced values', async (t) => {
    const keyed = ['a', 'b', 'b', 'b'].map((key) => ({ key, value: '123456789' }));
    const stream = await streamWith(t, keyed);
    await stream.configure({ cleanup: 'compact', keyCompaction: { minLag: '7d' } });
    assert.equal(await refusal(stream, { cleanup: 'delete' }), '');
    assert.equal(await refusal(stream, { maxBytes: 20 }), '');
    await stream.configure({ retention: { maxBytes: 20 } });
    assert.match(await refusal(stream, { cleanup: 'delete' }), /--cleanup delete .*20B would remove about 2 of the 4/);
    assert.equal(await refusal(stream, { cleanup: 'delete', maxBytes: 'none' }), '');
  });

  test('may be a shorter time of key compaction', async (t) => {
    const stream = await streamWith(t, Array<RecordInput>(3).fill({ key: 'a', value: '1' }));
    await stream.configure({ cleanup: 'compact', keyCompaction: { minLag: '7d' } });
    assert.match(await refusal(stream, { minCompactionLag: 'none' }), /--min-compaction-lag would remove up to 2 of/);
    assert.equal(await refusal(stream, { minCompactionLag: 8 * DAY, tombstoneRetention: 1 }), '');
    await stream.appendMany([{ key: 'a', value: null }]);
    assert.match(await refusal(stream, { tombstoneRetention: 1 }), /--tombstone-retention would remove up to 1 of/);
    assert.equal(await refusal(stream, { tombstoneRetention: 2 * DAY }), '');
  });

  test('may be key compaction, once a key is replaced or deleted', async (t) => {
    const stream = await streamWith(t, [{ value: 'x' }, { key: 'a', value: '1' }, { key: 'b', value: '1' }]);
    assert.equal(await refusal(stream, { cleanup: 'compact' }), '');
    await stream.appendMany([
      { key: 'a', value: '2' },
      { key: 'b', value: null },
    ]);
    assert.match(await refusal(stream, { cleanup: 'compact' }), /--cleanup compact would remove 3 of the 5/);
  });

  for (const where of ['a directory', 'a server']) {
    test(`changes nothing in ${where} without --yes, and a script may repeat it`, async (t) => {
      const { store, server } = where === 'a server' ? await served(t) : { store: undefined, server: undefined };
      const folder = new StoreFolder(t);
      const writer = store ?? (await folder.open());
      await (await writer.stream('s', { ifNew: { retention: { maxBytes: 1e9 } } })).appendMany(aged(9, 8, 1));
      if (store === undefined) await writer.close();
      const place = server?.url ?? folder.dir;
      const shortened = ['configure', place, 's', '--max-age', '7d'];
      const { code, stderr } = await host.run(shortened);
      assert.deepEqual([code, /would remove 2 of the 3 records/.test(stderr)], [1, true], stderr);
      assert.match(await host.succeed(['info', place, 's']), /records +3\n.*retention +1GB\n/s);
      await host.succeed([...shortened, '--yes']);
      await host.succeed(shortened);
      const lifted = ['--max-bytes', 'none', '--deletion-deadline', '90s'];
      assert.match(await host.succeed(['configure', place, 's', ...lifted]), /retention +7d\ndeletion deadline +90s/);
    });
  }
});

test('configure asks before a limit of a Kafka topic removes the records of another partition', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const topics = new Topics(brokerContext(store));
  await topics.recovered;
  await topics.create('s', 2);
  await (await store.stream('s@1')).appendMany(aged(9, 1));
  await store.close();
  const { stderr } = await host.run(['configure', folder.dir, 's', '--max-age', '7d']);
  assert.match(stderr, /would remove 1 of the 2 records in s@1/);
  assert.equal((await host.run(['configure', folder.dir, 's', '--max-age', '10d'])).code, 0);
  assert.deepEqual((await (await folder.open()).stream('s@1')).config.retention, { maxAge: 10 * DAY });
});
