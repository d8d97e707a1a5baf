import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { DirectoryObjectStore } from '../../../src/object/directory-object-store.ts';
import { SegmentAccess } from '../../../src/read/segment-access.ts';
import { Background } from '../../../src/base/background.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { Expiry } from '../../../src/store/maintenance/expiry.ts';
import { Trimming } from '../../../src/store/maintenance/trimming.ts';
import { commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { openOver, STORE_ID } from '../../coordinator/fixture.ts';

const HOUR = 3_600_000;
const START = 1_700_000_000_000;

test("records expire while the coordinator's time is ahead, as on a disk too full to correct it", async () => {
  const clock = new ManualClock(START + 1_000 * HOUR);
  const fileSystem = new SimulatedDisk({ directories: ['/store'] });
  const coordinator = await openOver(fileSystem, { clock });
  const streamId = await makeStream(coordinator, 's', { retention: { maxAge: HOUR } });
  const append = (offset: number): Promise<string> =>
    commitRuns(coordinator, [
      sampleRun(streamId, offset, 10, { firstTimestamp: clock.now(), lastTimestamp: clock.now() }),
    ]);
  await append(0);
  clock.jump(START);
  await append(10);
  clock.advance(2 * HOUR);

  const trimming = new Trimming({ coordinator, clock, hasTruncations: () => false, trimmed: () => Promise.resolve() });
  // Whole runs expire without a read.
  const segments = new SegmentAccess(new DirectoryObjectStore({ root: '/store/objects', fileSystem }), STORE_ID, 0);
  const expiry = new Expiry({ coordinator, segments }, trimming, new Background(clock, new SimulatedTime()));
  await expiry.pass(false);
  assert.equal((await coordinator.streamTotals(streamId)).firstOffset, 0, 'nothing proves the age of the first run');
  clock.advance(2 * HOUR);
  await expiry.pass(false);
  assert.equal((await coordinator.streamTotals(streamId)).firstOffset, 20);
  await coordinator.close();
});
