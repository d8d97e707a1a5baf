/** A backup is a state that the store once had, although part of that state is only in the WAL. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { attachProducer, restore, type Store, verifyBackup } from '../../src/index.ts';
import { describeDirectory } from '../../src/object/directory-component.ts';
import type { ObjectStoreComponent } from '../../src/object/object-store.ts';
import { FIRST_BLOCK_POSITION } from '../../src/ring/geometry.ts';
import { capture, CAPTURE_PATIENCE } from '../../src/backup/capture.ts';
import { readIdentity } from '../../src/store/directory/identity.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { systemClock } from '../../src/base/clock.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { slotFileName } from '../../src/wal/slot-files.ts';
import { goldenPath } from '../golden/fixtures.ts';
import { listing, numbered, StoreFolder, texts } from '../support/test-store.ts';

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
    assert.deepEqual([report.records, report.copiedObjects, report.walProblem], [5, report.objects, undefined]);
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
      assert.deepEqual([report.records, report.walProblem], [5, undefined]);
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
    assert.equal((await (await work.open({ readOnly: true })).backup(work.target)).walProblem, undefined);
    const recovered = await work.open({ wal: {}, compaction: false });
    assert.deepEqual(await contentsOf(await work.restored()), await contentsOf(recovered));
  });
}

test('where the heap cannot hold the streams twice, the segments are backed up with a warning', async (t) => {
  const work = new Workplace(t);
  const store = await work.open();
  const metadata = { note: 'x'.repeat(16_000) };
  const [stream] = await Promise.all(numbered(20).map((name) => store.stream(name, { metadata })));
  await stream!.append('flushed');
  await store.flush();
  await stream!.append('in the WAL');
  const reader = await work.open({ readOnly: true });
  const warned = t.mock.method(process, 'emitWarning', () => undefined);
  // The size of the heap is read from the flags when the backup begins.
  const target = work.targetAfter(() => Promise.resolve(void process.execArgv.push('--max-old-space-size=1')));
  const report = await reader.backup(target).finally(() => process.execArgv.pop());
  assert.match(report.walProblem ?? '', /raise --max-old-space-size/);
  assert.equal(warned.mock.callCount(), 1);
  assert.deepEqual(await texts((await (await work.restored()).stream(stream!.name)).read()), ['flushed']);
});

for (const damage of ['corrupt', 'missing'] as const) {
  test(`a WAL that is ${damage} is left out with a warning, and the segments are backed up`, async (t) => {
    const work = new Workplace(t);
    const store = await work.open();
    const stream = await store.stream('s');
    await stream.append('flushed');
    await store.flush();
    for (const value of numbered(3)) await stream.append(value);
    const dir = work.kill();
    const path = join(dir, 'wal', 'lane-000-slot-001.wal');
    writeFileSync(path, readFileSync(path).fill(1, FIRST_BLOCK_POSITION + 64, FIRST_BLOCK_POSITION + 72));
    if (damage === 'missing') rmSync(join(dir, 'wal'), { recursive: true });
    const warned = t.mock.method(process, 'emitWarning', () => undefined);
    const report = await (await work.open({ dir, readOnly: true })).backup(work.target);
    assert.equal(report.records, 1);
    assert.match(report.walProblem ?? '', damage === 'corrupt' ? /was acknowledged and is corrupt/ : /ENOENT/);
    assert.deepEqual(warned.mock.calls.at(-1)?.arguments[1], { code: 'MILLRACE_BACKUP_INCOMPLETE' });
  });
}

test('a writer that is never still is reported, and what was read is kept', async (t) => {
  const work = new Workplace(t);
  await (await (await work.open()).stream('s')).append('unflushed');
  await loadChecksum();
  // Every look finds one more lane, and takes a fifth of the time there is.
  let looks = 0;
  const fileSystem = new NodeFileSystem();
  const list = fileSystem.listSync.bind(fileSystem);
  fileSystem.listSync = (path) => [...list(path), slotFileName((looks += 1), 0)];
  const clock = { ...systemClock, monotonic: () => (looks * CAPTURE_PATIENCE) / 5 };
  const manifest = { fileSystem, directory: work.path('manifest'), storeId: readIdentity(fileSystem, work.dir)! };
  const { lanes, problems } = await capture({ manifest, walDirectory: work.path('wal'), clock, rings: undefined });
  assert.match(String(problems), /kept ahead/);
  assert.equal(lanes[0]?.recovered.report.records, 1);
});
