import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { Losses } from '../../src/testing/disk/losses.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { RingSupply } from '../../src/testing/simulated-environment.ts';
import type { Answer } from './footprint.ts';
import { digestOfFiles, LOG } from './footprint.ts';
import { KnownDisks, type Loss } from './known-disks.ts';
import { pointsOf } from './points.ts';
import { KILL, recover } from './recovery.ts';
import { TornWrite } from './torn-write.ts';
import { workloadOf } from './campaign.ts';

/** Its workload has raw writes, and compressed ones of several blocks. */
const SEED = 11;
const MOST = 150;

describe('a write to the log that is torn', () => {
  before(loadChecksum);

  it('leaves another disk each time, and neither all of it nor nothing', async () => {
    let writes = 0;
    for (const { snapshot } of await pointsOf(SEED)) {
      const torn = TornWrite.at(snapshot.nodes);
      if (torn === undefined) continue;
      writes += 1;
      const losses = new Losses(snapshot.nodes);
      const disks = new Set(
        [true, false].map((isThere) => digestOfFiles(losses.after(torn.whole(KILL, isThere)), LOG)),
      );
      let tears = disks.size;
      for (const _ of torn.tears(new SeededRandom(writes), MOST)) {
        disks.add(digestOfFiles(torn.on(losses.after(KILL)), LOG));
        tears += 1;
      }
      assert.equal(disks.size, tears);
    }
    assert.ok(writes > 0);
  });

  it('recovers to the same where recovery finds the same in it, as opening it shows', async () => {
    const { mode } = workloadOf(SEED);
    const rings = new RingSupply();
    let repeated = 0;
    const compressedBlocks: number[] = [];
    for (const point of await pointsOf(SEED)) {
      const { snapshot } = point;
      const torn = TornWrite.at(snapshot.nodes);
      if (torn === undefined) continue;
      compressedBlocks.push(torn.compressedBlocks);
      const known = new KnownDisks({ opened: () => undefined, recovered: () => undefined });
      const recovery = { mode, point, seed: SEED, rings };
      const left = new Losses(snapshot.nodes).after(KILL);
      const logs = new Map<string, Answer>();
      for (const search of torn.tears(new SeededRandom(SEED), MOST)) {
        const loss: Loss = { snapshot, remains: torn.on(left), isKill: false };
        const found = await known.check(loss, recovery);
        const log = await known.logOn(loss);
        if (logs.has(search)) repeated += 1;
        else assert.deepEqual(await recover({ ...recovery, disk: SimulatedDisk.of(snapshot, loss.remains) }), found);
        assert.equal(log, logs.get(search) ?? log);
        logs.set(search, log);
      }
    }
    assert.ok(repeated > 0);
    assert.ok(compressedBlocks.includes(0) && Math.max(...compressedBlocks) > 1);
  });
});
