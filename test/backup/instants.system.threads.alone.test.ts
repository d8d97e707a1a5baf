/** A backup is a state that the store once had, although part of that state is only in the WAL. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { attachProducer, backups, restore, type Store, verifyBackup } from '../../src/index.ts';
import { describeDirectory } from '../../src/object/directory-object-store.ts';
import type { ObjectStoreComponent } from '../../src/object/object-store.ts';
import { FIRST_BLOCK_POSITION } from '../../src/ring/geometry.ts';
import { capture, CAPTURE_PATIENCE } from '../../src/backup/capture.ts';
import { readIdentity } from '../../src/store/directory/identity.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { systemClock } from '../../src/base/clock.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { LiveLane } from '../../src/read-only/wal/live-lane.ts';
import { goldenPath } from '../golden/fixtures.ts';
import { coded, listing, numbered, StoreFolder, texts } from '../support/test-store.ts';

class Workplace extends StoreFolder {
  readonly target: string = join(this.parent, 'backups');

  /** The target, where `work` is done between the backup's flush and its look at the store. */
  targetAfter(work: () => Promise<void>): ObjectStoreComponent {
    const target = describeDirectory(this.target);
    return { descriptor: target.descriptor, open: () => work().then(() => target.open()) };
  }

  async restored(): Promise<Store> {
    assert.deepEqual((await verifyBackup(this.target)).problems, []);
    const dir = join(this.parent, 'restored');
    await restore(this.target, dir);
    return this.open({ dir });
  }
}

async function contentsOf(store: Store): Promise<unknown> {
  const contents = [];
  for (const { name, config } of await store.streams()) {
    const stream = await store.stream(name);
    const { firstOffset, nextOffset } = await stream.info();
    const lastId = await stream.publisher('till').lastPublishingId();
    const [values, offsets] = [await texts(stream.read()), await stream.offsets()];
    contents.push({ name, config, firstOffset, nextOffset, values, offsets, lastId });
  }
  return contents;
}

/** Returns what makes changes of every kind that rest on unflushed records, one of them in a producer's lane. */
async function prepare(t: TestContext, store: Store, hasProducer: boolean): Promise<() => Promise<void>> {
  const [entity, old, log] = [await store.stream('entity'), await store.stream('old'), await store.stream('log')];
  for (const stream of [entity, old, log]) await stream.appendMany(numbered(3));
  await log.storeOffset('billing', 2, { durable: true });
  await store.flush();
  const producer = hasProducer ? await attachProducer(await store.producer()) : undefined;
  t.after(() => producer?.close().catch(() => undefined));
  const successor = await (producer ?? store).stream('successor');
  return async () => {
    await entity.trim(await entity.append('snapshot'));
    await successor.publisher('till').append(7, 'moved here');
    await store.deleteStream('old');
    await log.truncate({ after: 0 });
    await log.append('new');
    await log.configure({ metadata: { last: 'new' } });
    await (await store.stream('young', { compression: 'none' })).append('first');
  };
}

for (const hasProducer of [false, true]) {
  const lanes = hasProducer ? 'with a producer' : 'with one lane';

  test(`the writer's backup has the records that its trims and deletions rest on, ${lanes}`, async (t) => {
    const work = new Workplace(t);
    const store = await work.open();
    const report = await store.backup(work.targetAfter(await prepare(t, store, hasProducer)));
    assert.deepEqual([report.records, report.copiedObjects], [5, report.objects]);
    assert.deepEqual(await contentsOf(await work.restored()), await contentsOf(store));
  });

  for (const where of ['beside the writer', 'of a killed store']) {
    test(`a read-only backup ${where} has them too, and writes nothing, ${lanes}`, async (t) => {
      const work = new Workplace(t);
      const store = await work.open();
      await (
        await prepare(t, store, hasProducer)
      )();
      const dir = where === 'beside the writer' ? work.dir : work.kill();
      const before = listing(dir);
      const report = await (await work.open({ dir, readOnly: true })).backup(work.target);
      assert.equal(report.records, 5);
      assert.deepEqual(listing(dir), before);
      assert.deepEqual(await contentsOf(await work.restored()), await contentsOf(store));
    });
  }
}

test("the writer's backup leaves out what is appended to one lane after it has looked at another", async (t) => {
  const work = new Workplace(t);
  const store = await work.open();
  const producer = await attachProducer(await store.producer());
  const [cause, effect] = [await producer.stream('cause'), await store.stream('effect')];
  let isRunning = true;
  const writing = (async () => {
    while (isRunning) await cause.append('x').then(() => effect.append('x'));
  })();
  await store.backup(work.target).finally(() => (isRunning = false));
  await writing;
  await producer.close();
  const copy = await work.restored();
  const [causes, effects] = await Promise.all(
    ['cause', 'effect'].map(async (name) => (await (await copy.stream(name)).info()).records),
  );
  assert.ok([0, 1].includes(causes! - effects!), `${causes} causes, ${effects} effects`);
});

for (const version of [1, 3, 4, 6] as const) {
  test(`a read-only backup of a killed store of format ${version} holds what recovery finds`, async (t) => {
    const work = new Workplace(t);
    cpSync(goldenPath('killed', version), work.dir, { recursive: true });
    await (await work.open({ readOnly: true })).backup(work.target);
    const recovered = await work.open({ wal: {}, compaction: false });
    assert.deepEqual(await contentsOf(await work.restored()), await contentsOf(recovered));
  });
}

test('where the heap cannot hold the streams twice, the backup fails', async (t) => {
  const work = new Workplace(t);
  const store = await work.open();
  const metadata = { note: 'x'.repeat(16_000) };
  const [stream] = await Promise.all(numbered(20).map((name) => store.stream(name, { metadata })));
  await stream!.append('flushed');
  await store.flush();
  await stream!.append('in the WAL');
  const reader = await work.open({ readOnly: true });
  // The size of the heap is read from the flags when the backup begins.
  const target = work.targetAfter(() => Promise.resolve(void process.execArgv.push('--max-old-space-size=1')));
  const refused = coded('ERR_MILLRACE_TOO_MANY_STREAMS', 'raise --max-old-space-size');
  await assert.rejects(
    reader.backup(target).finally(() => process.execArgv.pop()),
    refused,
  );
  assert.deepEqual(await backups(work.target), []);
});

for (const corruption of ['corrupt', 'missing'] as const) {
  test(`a WAL that is ${corruption} fails the backup, and the one before it stays the latest`, async (t) => {
    const work = new Workplace(t);
    const store = await work.open();
    const stream = await store.stream('s');
    await stream.append('flushed');
    await store.flush();
    for (const value of numbered(3)) await stream.append(value);
    await (await work.open({ readOnly: true })).backup(work.target);
    const dir = work.kill();
    const path = join(dir, 'wal', 'lane-000-slot-001.wal');
    writeFileSync(path, readFileSync(path).fill(1, FIRST_BLOCK_POSITION + 64, FIRST_BLOCK_POSITION + 72));
    if (corruption === 'missing') rmSync(join(dir, 'wal'), { recursive: true });
    const [reader, before] = [await work.open({ dir, readOnly: true }), await backups(work.target)];
    await assert.rejects(reader.backup(work.target, { keep: 1 }), coded('ERR_MILLRACE_WAL_CORRUPT', 'salvage'));
    assert.deepEqual(await backups(work.target), before);
    assert.deepEqual(await texts((await (await work.restored()).stream('s')).read()), ['flushed', ...numbered(3)]);
  });
}

test('a store that was killed while it replaced the folder of its WAL is backed up whole', async (t) => {
  const work = new Workplace(t);
  const store = await work.open();
  await (await store.stream('s')).append('flushed');
  await store.close();
  renameSync(work.path('wal'), work.path('wal.old'));
  assert.equal((await (await work.open({ readOnly: true })).backup(work.target)).records, 1);
});

test('a writer that is never still is a retryable error', async (t) => {
  const work = new Workplace(t);
  await (await (await work.open()).stream('s')).append('unflushed');
  await loadChecksum();
  // Every look at a slot finds new blocks, and the time is over after five rounds.
  const growing = function* (): Generator<number, boolean> {
    yield 1;
    return true;
  };
  t.mock.method(LiveLane.prototype, 'readers', () => [growing, growing]);
  let rounds = 0;
  const fileSystem = new NodeFileSystem();
  const clock = { ...systemClock, monotonic: () => (rounds++ * CAPTURE_PATIENCE) / 5 };
  const manifest = { fileSystem, directory: work.path('manifest'), storeId: readIdentity(fileSystem, work.dir)! };
  await assert.rejects(capture({ manifest, walDirectory: work.path('wal'), clock, rings: undefined }), {
    code: 'ERR_MILLRACE_UNAVAILABLE',
    retryable: true,
    message: /kept ahead.*back up from the writer/,
  });
});
