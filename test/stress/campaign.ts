/** `npm run test:stress`: everything that a store does, at once. */
import { join } from 'node:path';
import { campaignOptions } from '../support/campaign-options.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { runStress } from './store-stress.ts';

const ROUND_SECONDS = 10;
const USAGE = `usage: npm run test:stress -- [options]

Runs appends, all kinds of readers, flushes, retention, trims and compaction concurrently, for a few seconds per store.

  --seconds <number>  duration; default 60
  --seed <number>     reproduces the random choices, but not the timing; printed at the start`;

const options = campaignOptions(USAGE);
let { seed } = options;
const end = performance.now() + 1_000 * options.seconds;
while (performance.now() < end) {
  const directory = temporaryDirectory();
  const seconds = Math.min(ROUND_SECONDS, (end - performance.now()) / 1_000);
  const { appended, read, segments, compactions, compressedBlocks } = await runStress({
    dir: join(directory.path, 'store'),
    seed,
    seconds,
  });
  console.log(
    `seed ${seed}: ${appended} appended, ${read} read, ${segments} segments, ${compactions} compactions, ` +
      `${compressedBlocks} compressed blocks`,
  );
  directory.remove();
  seed += 1;
}
