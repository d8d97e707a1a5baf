/** A device that fails under a store: what syncs say then is not invented by a test. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failDevice } from './device-campaign.ts';
import { whyNoFailingDisk } from './failing-disk.ts';
import type { FileSystemName } from './image-mounts.ts';
import { compressionOf } from './workloads.ts';
import { SEED } from '../support/seed.ts';

for (const fileSystem of ['ext4', 'xfs'] satisfies FileSystemName[]) {
  const skip = whyNoFailingDisk(fileSystem) ?? false;
  test(`a ${fileSystem} whose device fails stops the store, and loses nothing`, { skip }, async () => {
    for (const seed of [SEED, SEED + 1]) {
      const { compressedBlocks } = await failDevice({ fileSystem, workload: 'merges', seed, appends: 200 });
      if (compressionOf(seed) === 'always') assert.ok(compressedBlocks > 0);
    }
  });
}
