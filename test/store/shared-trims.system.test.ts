/** Trims and truncations of different streams share commits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Stream } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';

const trim = (stream: Stream): Promise<void> => stream.trim(1);
const truncate = (stream: Stream): Promise<void> => stream.truncate({ after: 1 });
const mixed = (stream: Stream): Promise<unknown> =>
  Promise.all([
    trim(stream),
    assert.rejects(stream.truncate({ after: -1 }), { code: 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE' }),
    stream.truncate({ after: 0 }),
    stream.append('new'),
    stream.trim(2),
  ]);
const config = { deletionDeadline: 3_600_000 };

for (const scene of [
  { name: 'trims', call: trim, range: [1, 3] },
  { name: 'trims under a deadline', call: trim, range: [1, 3], config },
  { name: 'trims without a WAL', call: trim, range: [1, 3], options: { wal: false as const } },
  { name: 'truncations', call: truncate, range: [0, 2] },
  { name: 'truncations under a deadline', call: truncate, range: [0, 2], config },
  { name: 'mixed calls, in their order,', call: mixed, range: [2, 2], config },
]) {
  test(`${scene.name} of 600 streams share a few writes`, async () => {
    const disk = new SimulatedDisk();
    const environment = new SimulatedEnvironment({ fileSystem: disk, time: new SimulatedTime(), seed: 1 });
    const store = await openIn(environment, { dir: '/store', compaction: false, ...scene.options });
    const streams = await Promise.all(
      Array.from({ length: 600 }, (_, at) => store.stream(`s${at}`, { ifNew: scene.config ?? {} })),
    );
    await Promise.all([...streams.map((stream) => stream.appendMany(['a', 'b', 'c'])), store.flush()]);
    let writes = 0;
    disk.onCall = ({ operation }) => void (writes += Number(operation === 'write'));
    await Promise.all(streams.map(scene.call));
    assert.ok(writes < 40, `${writes} writes`);
    await store.flush();
    for (const stream of streams) {
      const { firstOffset, nextOffset } = await stream.info();
      assert.deepEqual([firstOffset, nextOffset], scene.range);
    }
    await store.close();
  });
}
