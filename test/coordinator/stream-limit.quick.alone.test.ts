import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { checkRoomToCreate, heapBytesOf } from '../../src/coordinator/state/stream-limit.ts';
import { oldSpaceBytes } from '../../src/limits/heap.ts';
import { MIB, STREAM_NAME_BYTES_MAX, STREAMS_MAX } from '../../src/limits/limits.ts';
import { commitRuns, makeStream, PLAIN, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { openOver } from './fixture.ts';

const TOO_MANY = { code: 'ERR_MILLRACE_TOO_MANY_STREAMS', message: /--max-old-space-size=/ };
const NAMES = ['0', '1', '2', '3', '4', '5', '6', '7', '8', '9'];
/** Half of it takes those names. */
const HEAP_BYTES = 2 * NAMES.length * heapBytesOf('0');

suite('the limit of streams', () => {
  test('a creation past it is refused, everything else goes on, and a deletion makes room', async () => {
    const fileSystem = new SimulatedDisk({ directories: ['/store'] });
    const coordinator = await openOver(fileSystem, { heapBytes: HEAP_BYTES });
    const answers = await Promise.allSettled([...NAMES, 'x'].map((name) => coordinator.createStream(name, PLAIN)));
    assert.deepEqual(
      answers.map(({ status }) => status),
      [...NAMES.map(() => 'fulfilled'), 'rejected'],
    );
    await assert.rejects(coordinator.createStream('x', PLAIN), TOO_MANY);
    assert.equal((await coordinator.createStream('0', PLAIN)).created, false);
    await commitRuns(coordinator, [sampleRun(1, 0, 1)]);
    await coordinator.deleteStream(2);
    await assert.rejects(coordinator.createStream('longer', PLAIN), TOO_MANY);
    await makeStream(coordinator, 'x');
    await coordinator.close();
    const reopened = await openOver(fileSystem, { heapBytes: HEAP_BYTES });
    await assert.rejects(reopened.createStream('y', PLAIN), TOO_MANY);
    await reopened.close();
  });

  for (const [source, logBytesMin] of [
    ['log', MIB],
    ['snapshot', 1],
  ] as const) {
    test(`a ${source} above it opens while it fits the heap, and is refused unharmed when it does not`, async () => {
      const fileSystem = new SimulatedDisk({ directories: ['/store'] });
      const large = await openOver(fileSystem, { logBytesMin });
      await Promise.all(NAMES.map((name) => makeStream(large, name)));
      await large.close();
      for (const readOnly of [false, true]) {
        await assert.rejects(openOver(fileSystem, { heapBytes: HEAP_BYTES / 2, readOnly }), TOO_MANY);
      }
      const tight = await openOver(fileSystem, { heapBytes: 0.6 * HEAP_BYTES });
      assert.equal((await tight.streams()).length, NAMES.length);
      await assert.rejects(tight.createStream('x', PLAIN), TOO_MANY);
      assert.equal(await tight.deleteStream(1), true);
      await tight.close();
    });
  }

  test('a follower that its writer outgrows says so at every refresh, and does not call it corruption', async () => {
    const fileSystem = new SimulatedDisk({ directories: ['/store'] });
    const writer = await openOver(fileSystem);
    const follower = await openOver(fileSystem, { heapBytes: HEAP_BYTES / 4, readOnly: true });
    await Promise.all(NAMES.map((name) => makeStream(writer, name)));
    await assert.rejects(follower.refresh(), TOO_MANY);
    await assert.rejects(follower.refresh(), TOO_MANY);
    await Promise.all([follower.close(), writer.close()]);
  });

  test('a heap of 2 GiB takes a million of the longest names, and no heap more than a Map does', () => {
    const name = 'n'.repeat(STREAM_NAME_BYTES_MAX);
    const holding = (size: number, heapBytes: number): Parameters<typeof checkRoomToCreate>[0] => {
      return { streams: { size }, catalogueBytes: size * heapBytesOf(name), heapBytes };
    };
    assert.doesNotThrow(() => checkRoomToCreate(holding(1_000_000, oldSpaceBytes(2048 * MIB, '')), name));
    assert.throws(() => checkRoomToCreate(holding(STREAMS_MAX, Infinity), name), {
      code: TOO_MANY.code,
      message: /maximum/,
    });
  });

  test('the young generation does not count as heap, whatever its size', () => {
    assert.equal(oldSpaceBytes(2096 * MIB, ''), 2048 * MIB);
    assert.equal(oldSpaceBytes(320 * MIB, '--max-old-space-size=64 --max_old_space_size=128'), 128 * MIB);
    assert.equal(oldSpaceBytes(100 * MIB, '--max-old-space-size=4096'), 100 * MIB);
    assert.equal(oldSpaceBytes(40 * MIB, ''), 10 * MIB);
  });
});
