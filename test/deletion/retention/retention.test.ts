import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { openIn, openMemoryCoordinator, SimulatedEnvironment, SimulatedTime } from '../../../src/testing/index.ts';
import { commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { openOver } from '../../coordinator/fixture.ts';
import { retentionOf } from '../../support/retention.ts';
import { SMALL_WAL } from '../../support/test-store.ts';
import { CHANGES, PASSES, race } from './races.ts';
import { wholeRunsCases } from './whole-runs-cases.ts';

const HOUR = 3_600_000;
const START = 1_700_000_000_000;

wholeRunsCases(openMemoryCoordinator);

for (const [name, change] of Object.entries(CHANGES)) {
  for (const [unit, pass] of Object.entries(PASSES)) {
    test(`a ${name} keeps the ${unit} that were judged before it`, async () => {
      const coordinator = await openOver(new SimulatedDisk({ directories: ['/store'] }), {
        clock: new ManualClock(Date.now()),
      });
      await race(coordinator, pass, (streamId) => change(coordinator, streamId));
      await coordinator.close();
    });
  }
}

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

  const { retention } = retentionOf(coordinator, clock);
  await retention.pass(false);
  assert.equal((await coordinator.streamTotals(streamId)).firstOffset, 0, 'nothing proves the age of the first run');
  clock.advance(2 * HOUR);
  await retention.pass(false);
  assert.equal((await coordinator.streamTotals(streamId)).firstOffset, 20);
  await coordinator.close();
});

test('the trims of one commit share a look at the totals of the store', async () => {
  const time = new SimulatedTime();
  const environment = new SimulatedEnvironment({ fileSystem: new SimulatedDisk(), time });
  await using store = await openIn(environment, { dir: '/store', wal: SMALL_WAL });
  const names = Array.from({ length: 200 }, (_, index) => `s${index}`);
  const streams = await Promise.all(
    names.map((name) => store.stream(name, { ifNew: { retention: { maxAge: HOUR } } })),
  );
  await Promise.all(streams.map((stream) => stream.append('old')));
  await store.flush();
  const looks = (): number => store.stats().coordinator['stats']?.durations.count ?? 0;
  const before = looks();

  time.passAtOnce(2 * HOUR);
  await store.compact();

  for (const stream of streams) assert.equal((await stream.info()).firstOffset, 1);
  assert.ok(looks() > before && looks() - before < streams.length / 2, `${looks() - before} looks`);
});
