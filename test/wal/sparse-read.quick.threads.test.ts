/** What recovery and readers copy of large slot files. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { openIn } from '../../src/store/open/open.ts';
import { survivingPages } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { coded, collect } from '../support/test-store.ts';

const OPTIONS = { dir: '/store', compaction: false } as const;
const LOG = '/store/wal/lane-000-slot-000.wal';
const valueOf = (bytes: number, index: number): Buffer => Buffer.alloc(bytes, index + 1);

/** Both files are full of flushed blocks. The first has unflushed ones of these sizes over them. */
async function killed(t: TestContext, sizes: readonly number[], compression: 'always' | 'never') {
  const disk = new SimulatedDisk({ direct: false });
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  t.after(() => environment.dispose());
  const store = await openIn(environment, { ...OPTIONS, wal: { slots: 2, slotBytes: 8 * MIB, compression } });
  for (let slot = 0; slot < 2; slot += 1) {
    await (await store.stream('old')).appendMany(Array(120).fill(Buffer.alloc(64 * KIB, 'o')));
    await store.flush();
  }
  const stream = await store.stream('new');
  for (const [index, bytes] of sizes.entries()) await stream.append(valueOf(bytes, index));
  return SimulatedDisk.afterPowerLoss(
    disk.snapshot(),
    survivingPages(() => true),
  );
}

for (const compression of ['never', 'always'] as const) {
  test(`only unflushed blocks take memory, and all are found, with compression ${compression}`, async (t) => {
    // A block that ends with a window, one that spans several, and small ones behind it.
    const sizes = [MIB - 5 * KIB, 10, 2 * MIB + 5 * KIB, 10, 10];
    const disk = await killed(t, sizes, compression);
    for (const readOnly of [true, false]) {
      const store = await openIn(new SimulatedEnvironment({ fileSystem: disk }), { ...OPTIONS, readOnly });
      const { ringBytes } = store.stats().memory!;
      assert.ok(ringBytes > 3 * MIB && ringBytes < 5.1 * MIB, String(ringBytes));
      const records = await collect((await store.stream('new')).read());
      assert.deepEqual(
        records.map(({ value }, index) => value?.equals(valueOf(sizes[index]!, index))),
        sizes.map(() => true),
      );
      await store.close();
    }
  });
}

test('a block behind megabytes of corruption still shows that the log is corrupt', async (t) => {
  const disk = await killed(t, [10, 4 * MIB, 10], 'never');
  const file = disk.openSync(LOG, { access: 'write' });
  file.writeSync(new Uint8Array(4 * KIB), 0, 4 * KIB, 8 * KIB);
  file.closeSync();
  const opening = openIn(new SimulatedEnvironment({ fileSystem: disk }), OPTIONS);
  await assert.rejects(opening, coded('ERR_MILLRACE_WAL_CORRUPT', 'block'));
});
