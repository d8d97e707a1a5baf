/** Without a WAL, a commit that a reader has shown must survive a power cut. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PLAIN } from '../../src/testing/coordinator/samples.ts';
import { survivingPages } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { openOver, pathOf } from '../coordinator/fixture.ts';

const READER = { readOnly: true, isDiskless: true };

for (const when of ['before', 'after']) {
  test(`a reader that was opened ${when} an unsynced commit syncs it`, async (t) => {
    const disk = new SimulatedDisk({ direct: false });
    disk.makeDirectorySync('/store');
    disk.syncDirectorySync('/');
    const writer = await openOver(disk);
    const early = when === 'before' ? await openOver(disk, READER) : undefined;
    const handle = disk.openSync(pathOf(1, 'log'), { access: 'read' });
    const skipped = t.mock.method(Object.getPrototypeOf(handle) as typeof handle, 'sync', () => Promise.resolve());
    await writer.createStream('a', PLAIN);
    skipped.mock.restore();
    const survivors = async (): Promise<number> => {
      const cut = SimulatedDisk.afterPowerLoss(
        disk.snapshot(),
        survivingPages(() => false),
      );
      return (await (await openOver(cut)).streams()).length;
    };
    assert.equal(await survivors(), 0);
    await early?.refresh();
    const reader = early ?? (await openOver(disk, READER));
    assert.deepEqual([(await reader.streams()).length, await survivors()], [1, 1]);
  });
}
