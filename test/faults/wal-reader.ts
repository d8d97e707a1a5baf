/** A read-only store on what a crash has left: it shows what recovery keeps, and no power cut takes that back. */
import assert from 'node:assert/strict';
import { survivingPages } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { openReader } from '../support/stepped-reader.ts';
import { contentOf, type Minimum } from './check.ts';
import type { RecoveryOptions } from './recovery.ts';
import { KEYED } from './steps.ts';
import { DIRECTORY } from './worker.ts';

const ONLY_SYNCED = survivingPages(() => false);

/** `found`: what recovery makes of the same disk. */
export async function checkWalReader({ mode, disk }: RecoveryOptions, found: Minimum): Promise<void> {
  if (mode === 'diskless' || found.size === 0) return;
  const read = disk.copy();
  await checkShown(read, found);
  await checkShown(SimulatedDisk.afterPowerLoss(read.snapshot(), ONLY_SYNCED), found);
}

async function checkShown(disk: SimulatedDisk, found: Minimum): Promise<void> {
  const { store } = await openReader(disk, DIRECTORY);
  for (const [name, { records, firstOffset, offsets }] of found) {
    if (records.length === 0) continue;
    const stream = await store.stream(name);
    assert.equal((await stream.info()).nextOffset, records.length, `${name}: a reader ends where recovery does`);
    const content = await contentOf(stream);
    for (let offset = firstOffset; offset < records.length; offset += 1) {
      if (name === KEYED && !content.has(offset)) continue;
      assert.equal(content.get(offset)?.value, records[offset]?.value, `${name}: a reader sees ${offset}`);
    }
    for (const [consumer, offset] of offsets) assert.equal(await stream.queryOffset(consumer), offset, name);
  }
  await store.close();
}
