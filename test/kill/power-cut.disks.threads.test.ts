/** Power cuts on real file systems; `npm run test:kill -- --power` runs many more. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SEED } from '../support/seed.ts';
import { AFTER_EACH_STEP, runCampaign } from './campaign.ts';
import { type FileSystemName, whyNoImageMounts } from './image-mounts.ts';

for (const power of ['ext4', 'xfs'] satisfies FileSystemName[]) {
  const skip = whyNoImageMounts(power) ?? false;
  test(`a power cut on ${power} loses nothing that was told before it`, { skip }, async () => {
    const options = { seed: SEED, seconds: Infinity, kills: 6, killsPerStore: 2, byProgress: true, power };
    const { records, compressed } = await runCampaign(options);
    assert.ok(records > 0);
    assert.ok(compressed > 0, 'power cuts left compressed blocks');
  });

  test(`a power cut on ${power} during compaction in small steps loses nothing`, { skip }, async () => {
    const { records, packed } = await runCampaign({ ...AFTER_EACH_STEP, seed: SEED, power });
    assert.ok(records > 0);
    assert.ok(packed > 0, 'power cuts left packed chunks');
  });
}
