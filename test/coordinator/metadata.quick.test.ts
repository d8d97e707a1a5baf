import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { watchConfigs } from '../../src/coordinator/configs.ts';
import { ByteReader, PayloadError } from '../../src/coordinator/manifest/byte-reader.ts';
import { streamMetadata } from '../../src/coordinator/manifest/shared-codecs.ts';
import { State } from '../../src/coordinator/state/state.ts';
import type { StreamConfig } from '../../src/record/stream-config.ts';
import { makeStream, PLAIN } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { DIRECTORY, openOver } from './fixture.ts';

const HOUR = 3_600_000;
const SECRET = { metadata: { owner: 'a secret' } };

function newDisk(): SimulatedDisk {
  return new SimulatedDisk({ directories: ['/store'] });
}

function change(coordinator: Coordinator, streamId: number, changes: Partial<StreamConfig>): Promise<unknown> {
  return coordinator.configureStream(streamId, (config) => ({ ...config, ...changes }));
}

suite('metadata in the manifest', () => {
  test('is not a setting to background work', async () => {
    const coordinator = await openOver(newDisk());
    const retention = { maxAge: HOUR };
    const streamId = await makeStream(coordinator, 'a', SECRET);
    assert.deepEqual(await coordinator.streams({ configured: true }), []);
    await change(coordinator, streamId, { retention });
    await makeStream(coordinator, 'b', { retention });
    const rules = await coordinator.streamRules();
    assert.deepEqual(rules.sharedConfig, { ...PLAIN, retention });
    const listing = watchConfigs(coordinator);
    await listing();
    await change(coordinator, streamId, { metadata: { owner: 'another' } });
    assert.deepEqual({ ...(await coordinator.streamRules()), known: rules.known }, rules);
    assert.deepEqual((await listing()).changed, new Set());
    await coordinator.close();
  });

  test('counts against the heap, when it is stored and when it is loaded', async () => {
    const tooMany = { code: 'ERR_MILLRACE_TOO_MANY_STREAMS' };
    const large = { metadata: { text: 'x'.repeat(10_000) } };
    const disk = newDisk();
    const coordinator = await openOver(disk, { heapBytes: 60_000 });
    const [first, second] = [await makeStream(coordinator, 'a', large), await makeStream(coordinator, 'b')];
    await assert.rejects(makeStream(coordinator, 'c', large), tooMany);
    await assert.rejects(change(coordinator, second, large), tooMany);
    await change(coordinator, first, SECRET);
    await change(coordinator, second, large);
    await coordinator.deleteStream(second);
    await makeStream(coordinator, 'c', large);
    await coordinator.close();
    await assert.rejects(openOver(disk, { heapBytes: 20_000 }), tooMany);
  });

  test('is corrupt unless it is a JSON object', () => {
    for (const text of ['{"a":', '[1]', 'null', '{}']) {
      const reader = new ByteReader(Buffer.from([text.length, ...Buffer.from(text)]));
      assert.throws(() => streamMetadata.read(reader), PayloadError);
    }
  });
});

suite('a deletion deadline erases metadata', () => {
  const removals: Record<string, (coordinator: Coordinator, streamId: number) => Promise<unknown>> = {
    'of a deleted stream': async (coordinator, streamId) => {
      await change(coordinator, streamId, { deletionDeadline: HOUR });
      await coordinator.deleteStream(streamId);
    },
    'that was replaced': (coordinator, streamId) =>
      change(coordinator, streamId, { deletionDeadline: HOUR, metadata: { owner: 'public' } }),
    'that was cleared before the deadline was set': async (coordinator, streamId) => {
      await change(coordinator, streamId, { metadata: {} });
      await change(coordinator, streamId, { deletionDeadline: HOUR });
    },
  };

  for (const [name, remove] of Object.entries(removals)) {
    test(`${name}, with one snapshot, also after a restart`, async () => {
      const disk = newDisk();
      const clock = new ManualClock(HOUR);
      const holdsSecret = (): boolean =>
        disk.listSync(DIRECTORY).some((file) => Buffer.from(disk.contentOf(`${DIRECTORY}/${file}`)).includes('secret'));
      const first = await openOver(disk, { clock });
      await makeStream(first, 'kept', { metadata: { kept: true } });
      await remove(first, await makeStream(first, 'a', SECRET));
      await first.close();
      assert.ok(holdsSecret(), 'no snapshot is written while there is time');
      const second = await openOver(disk, { clock });
      for (let round = 0; round < 3; round += 1) {
        clock.advance(HOUR / 2);
        await second.expire();
      }
      await second.close();
      assert.ok(!holdsSecret());
      assert.ok(disk.listSync(DIRECTORY).includes('0000000000000002.snapshot'));
      const third = await openOver(disk, { clock });
      assert.deepEqual((await third.findStream('kept'))?.config.metadata, { kept: true });
      await third.close();
    });
  }
});

test('a loading state has the heap checked as metadata grows, but not while it is small', (t) => {
  const check = t.mock.fn();
  const state = new State(64_000_000, check);
  const streams = Array.from({ length: 1_100 }, (_, index) => state.addStream(index + 1, `s${index}`, PLAIN));
  assert.equal(check.mock.callCount(), 0);
  for (const stream of streams.slice(0, 100)) state.setMetadata(stream, 'x'.repeat(15_000));
  assert.equal(check.mock.callCount(), 3);
});
