/** No turn of the event loop reads a large WAL whole, at open or in a backup. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { PAGE_BYTES } from '../../../src/base/bytes.ts';
import { systemClock } from '../../../src/base/clock.ts';
import { NodeFileSystem } from '../../../src/base/node-file-system.ts';
import { inSlices } from '../../../src/base/slices.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { BLOCK_MAGIC } from '../../../src/ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../../../src/ring/geometry.ts';
import { capture } from '../../../src/backup/capture.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { readIdentity } from '../../../src/store/directory/identity.ts';
import { walkLog } from '../../../src/wal/log-walk.ts';
import { RecoveredFrames } from '../../../src/wal/recovered-frames.ts';
import { numbered, StoreFolder, texts } from '../../support/test-store.ts';

const wal = { slots: 2, slotBytes: 32 * MIB, flushInterval: 3_600_000, compression: 'never' } as const;

class TurnCounter {
  count = 0;

  /** Requires that `work` counts something, and at most `limit` in any turn. */
  async atMost<Result>(limit: number, work: () => Promise<Result>): Promise<Result> {
    let most = (this.count = 0);
    const turn = (): void => {
      most = Math.max(most, this.count);
      this.count = 0;
      next = setImmediate(turn);
    };
    let next = setImmediate(turn);
    const result = await work().finally(() => clearImmediate(next));
    most = Math.max(most, this.count);
    assert.ok(most > 0 && most <= limit, `${most} in one turn`);
    return result;
  }
}

/** Unlike a mock, keeps no record of each call. */
function observe(t: TestContext, owner: object, name: PropertyKey, seen: (result: never) => unknown): void {
  const original = Reflect.get(owner, name) as (...args: unknown[]) => never;
  Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
    return seen(original.apply(this, args));
  });
  t.after(() => Reflect.set(owner, name, original));
}

test('opening a killed store goes through its frames in slices, also within a block', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal });
  const streams = await Promise.all(numbered(100).map((name) => store.stream(name)));
  const values = numbered(600, '');
  await Promise.all(values.flatMap((value) => streams.map((stream) => stream.append(value))));
  const [found, visited] = [new TurnCounter(), new TurnCounter()];
  observe(t, RecoveredFrames.prototype, 'push', () => (found.count += 1));
  observe(t, RecoveredFrames.prototype, Symbol.iterator, function* (frames: Iterable<unknown>) {
    for (const frame of frames) {
      visited.count += 1;
      yield frame;
    }
  });
  const dir = folder.kill();
  const reopened = await found.atMost(10_000, () => visited.atMost(40_000, () => folder.open({ dir, wal })));
  const stream = await reopened.stream(streams[99]!.name);
  assert.equal(await stream.append('next'), values.length);
  assert.deepEqual(await texts(stream.read()), [...values, 'next']);
});

test('opening and backups check blocks in slices', async (t) => {
  const blocks = 120;
  const allocateRing = t.mock.fn(systemEnvironment.allocateRing.bind(systemEnvironment));
  const folder = new StoreFolder(t, { ...systemEnvironment, allocateRing });
  const stream = await (await folder.open({ wal })).stream('s');
  for (let block = 0; block < blocks; block += 1) await stream.append(Buffer.alloc(MIB / 4));
  const magics = new TurnCounter();
  observe(t, DataView.prototype, 'getUint32', (value: number) => {
    if (value === BLOCK_MAGIC) magics.count += 1;
    return value;
  });
  // Checking a block reads its magic at least twice.
  const limit = 1.5 * blocks;
  await magics.atMost(limit, () => folder.open({ dir: folder.kill(), wal }));
  const fileSystem = new NodeFileSystem();
  const manifest = { fileSystem, directory: folder.path('manifest'), storeId: readIdentity(fileSystem, folder.dir)! };
  for (const rings of [undefined, new Map([[0, allocateRing.mock.calls[0]!.result!]])]) {
    const source = { manifest, walDirectory: folder.path('wal'), clock: systemClock, rings };
    const { lanes } = await magics.atMost(limit, () => capture(source));
    assert.equal(lanes[0]?.recovered.report.records, blocks);
  }
});

test('a log of many small blocks is walked in slices', async () => {
  const passed = new TurnCounter();
  const blocks = Array.from({ length: 8_000 }, (_, blockSequence) => ({
    version: 1,
    slotSequence: 0,
    blockSequence,
    position: FIRST_BLOCK_POSITION + blockSequence * PAGE_BYTES,
    writeStart: FIRST_BLOCK_POSITION,
    get payloadBytes(): number {
      passed.count += 1;
      return 64;
    },
  }));
  const walk = await passed.atMost(4_096, () => inSlices(walkLog([{ slotSequence: 0, blocks }], 0)));
  assert.equal(walk.blocks.length, blocks.length);
});
