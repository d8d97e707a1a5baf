/** Work that grows with the store gives the event loop turns, in which nobody sees it half done. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { inSlices, type Sliced } from '../../src/base/slices.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import type { LocalCoordinator, EmbeddedCoordinatorOptions } from '../../src/coordinator/embedded-coordinator.ts';
import { FollowingLedger } from '../../src/read-only/manifest/following-ledger.ts';
import { StateGate } from '../../src/coordinator/state-gate.ts';
import { heapBytesOf } from '../../src/coordinator/state/stream-limit.ts';
import {
  commitRuns,
  makeStream,
  mergedOutput,
  reserveKey,
  sampleBatches,
  sampleRun,
} from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { collectGarbage } from '../support/garbage.ts';
import { CURRENT_PATH, DIRECTORY, openOver } from './fixture.ts';
import { trimRuns } from '../support/retention.ts';

const STREAMS = 8_192;
const IDS = Array.from({ length: STREAMS }, (_, index) => index + 1);
const nameOf = (streamId: number): string => `s${(streamId * 7919) % STREAMS}`;

/** Calls `look` in each turn of the event loop that `work` takes, and requires two. The disk takes none. */
async function sliced<Result>(work: () => Promise<Result>, look: () => unknown = () => undefined): Promise<Result> {
  const looks: unknown[] = [];
  const turn = (): void => {
    looks.push(look());
    next = setImmediate(turn);
  };
  let next = setImmediate(turn);
  const result = await work().finally(() => clearImmediate(next));
  assert.ok(looks.length >= 2, `${looks.length} turns for ${String(work)}`);
  await Promise.all(looks);
  return result;
}

async function filled(more: Partial<EmbeddedCoordinatorOptions> = {}): Promise<[LocalCoordinator, SimulatedDisk]> {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  const writer = await openOver(disk, more);
  await sliced(() => Promise.all(IDS.map((id) => makeStream(writer, nameOf(id), { retention: { maxAge: 1 } }))));
  return [writer, disk];
}

function flush(writer: Coordinator, offset: number): Promise<string> {
  return commitRuns(
    writer,
    IDS.map((streamId) => sampleRun(streamId, offset, 1)),
  );
}

function seesWholeCommits(coordinator: Coordinator): () => Promise<void> {
  return async () => assert.equal((await coordinator.stats()).runs % (STREAMS / 2), 0);
}

test('a small commit takes no turn', async () => {
  const writer = await openOver(new SimulatedDisk({ directories: ['/store'] }));
  await assert.rejects(
    sliced(async () => commitRuns(writer, [sampleRun(await makeStream(writer, 'a'), 0, 1)])),
    /0 turns/,
  );
  await writer.close();
});

test('large commits and their replay are sliced, and are seen whole or not at all', async () => {
  const [writer, disk] = await filled();
  const follower = await sliced(() => openOver(disk, { readOnly: true }));
  const look = seesWholeCommits(writer);
  const first = await sliced(() => flush(writer, 0), look);
  const runs = IDS.map((streamId) => sampleRun(streamId, 0, 1));
  const batches = sampleBatches(
    await reserveKey(writer),
    runs,
    IDS.map((streamId, run) => [{ streamId, run }]),
  );
  await sliced(() => writer.commitBatches(batches), look);
  const range = { from: 1, to: STREAMS / 2 + 1 };
  const plan = { kind: 'merge', inputKeys: [first, batches.key], hints: {}, range } as const;
  const job = (await sliced(() => writer.claimJob('worker', plan, 1_000)))!;
  const outputs = [mergedOutput(job, await reserveKey(writer))];
  await sliced(() => writer.commitJob({ ...job, outputs, dropped: [], range }), look);
  await sliced(() => follower.refresh(), seesWholeCommits(follower));
  assert.equal((await follower.stats()).runs, 1.5 * STREAMS);
  assert.deepEqual(await follower.listObjects({}), await writer.listObjects({}));
  assert.deepEqual(await follower.verify(), []);
  await Promise.all([writer.close(), follower.close()]);
});

test('questions about all streams are sliced, and no change comes between their slices', async () => {
  const [writer] = await filled();
  const key = await flush(writer, 0);
  const pages = await sliced(() => Promise.all([writer.streams({ limit: 3 }), writer.streams({ limit: 3 })]));
  for (const page of pages)
    assert.deepEqual(
      page.map(({ name }) => name),
      IDS.map(nameOf).sort().slice(0, 3),
    );
  for (const unit of ['runs', 'records'] as const) assert.deepEqual(await sliced(() => writer.dueStreams(unit)), IDS);
  await sliced(() => writer.objectRuns(key));
  let streams = STREAMS;
  const deleteLast = (): Promise<boolean> => writer.deleteStream(streams--);
  assert.equal((await sliced(() => writer.streams(), deleteLast)).length, STREAMS);
  assert.equal(streams, (await sliced(() => writer.image(1, 0), deleteLast)).records);
  assert.deepEqual(await sliced(() => writer.verify(), deleteLast), []);
  assert.equal((await sliced(() => trimRuns(writer))).length, streams);
  await writer.reserveObjects(STREAMS);
  await sliced(() => writer.listObjects({ state: 'reserved' }));
  await writer.close();
});

test('a change that waits for a scan lets reads pass, and goes before later scans', async () => {
  const gate = new StateGate();
  const order: string[] = [];
  function* work(name: string): Sliced<void> {
    yield 1e6;
    order.push(name);
    if (name === 'failing scan') throw new Error(name);
  }
  await Promise.all([
    assert.rejects(gate.scan(() => work('failing scan'))),
    gate
      .shut()
      .then(() => inSlices(work('change')))
      .then(() => gate.open()),
    gate.scan(() => work('later scan')),
    gate.read(() => order.push('read')),
  ]);
  assert.deepEqual(order, ['read', 'failing scan', 'change', 'later scan']);
});

test('a follower that is reckoned too large for two states keeps the old one when a load fails', async () => {
  const [writer, disk] = await filled({ logBytesMin: 1 });
  const follower = await openOver(disk, { readOnly: true, heapBytes: 2 * STREAMS * heapBytesOf('s1000') });
  await writer.close();
  disk.renameSync(CURRENT_PATH, `${CURRENT_PATH}.away`);
  await assert.rejects(follower.refresh(), { code: 'ERR_MILLRACE_STORE_NOT_FOUND' });
  assert.equal((await follower.stats()).streams, STREAMS);
  await follower.close();
});

test('a follower whose heap is full warns, lets reads wait for the new state, and gets over a failed load', async (t) => {
  const [writer, disk] = await filled({ logBytesMin: 1 });
  const follower = await openOver(disk, { readOnly: true, heapBytes: 2 * STREAMS * heapBytesOf('s1000') });
  await Promise.all([flush(writer, 0), flush(writer, 1)]);
  await writer.close();
  const warn = t.mock.method(process, 'emitWarning', () => disk.renameSync(CURRENT_PATH, `${CURRENT_PATH}.away`));
  await assert.rejects(follower.refresh(), { code: 'ERR_MILLRACE_STORE_NOT_FOUND' });
  assert.deepEqual(warn.mock.calls[0]?.arguments[1], { code: 'MILLRACE_HEAP_LOW' });
  await assert.rejects(follower.stats(), { code: 'ERR_MILLRACE_STORE_NOT_FOUND' });
  disk.renameSync(`${CURRENT_PATH}.away`, CURRENT_PATH);
  const seesNewState = async (): Promise<void> => assert.equal((await follower.stats()).runs, 2 * STREAMS);
  await sliced(seesNewState, seesNewState);
  await follower.close();
});

test('the state that such a follower drops can be collected while the next one loads', async (t) => {
  const [writer, fileSystem] = await filled({ logBytesMin: 1 });
  const heapBytes = 2 * STREAMS * heapBytesOf('s1000');
  const follower = await FollowingLedger.open(
    { fileSystem, directory: DIRECTORY, storeId: writer.storeId, heapBytes },
    new ManualClock(),
  );
  const old = await follower.read((state) => new WeakRef(state));
  await Promise.all([flush(writer, 0), flush(writer, 1)]);
  await writer.close();
  t.mock.method(process, 'emitWarning', () => undefined);
  let isCollected = false;
  await sliced(
    () => follower.refresh(),
    () => {
      if (!isCollected) collectGarbage();
      isCollected = old.deref() === undefined;
    },
  );
  assert.ok(isCollected);
  await follower.close();
});

test('a manifest whose runs have died is replaced, once', async () => {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  const writer = await openOver(disk, { logBytesMin: 10_000 });
  const files = async (): Promise<{ names: string[]; bytes: number }> => {
    await writer.expire();
    const names = disk.listSync(DIRECTORY);
    return { names, bytes: names.reduce((sum, name) => sum + disk.contentOf(`${DIRECTORY}/${name}`).length, 0) };
  };
  const streamId = await makeStream(writer, 'a');
  await commitRuns(
    writer,
    IDS.map((id) => sampleRun(streamId, id - 1, 1)),
  );
  const full = await files();
  await writer.trim(streamId, STREAMS / 8);
  assert.deepEqual((await files()).names, full.names);
  await writer.trim(streamId, STREAMS - 100);
  const shrunk = await files();
  assert.ok(shrunk.bytes < full.bytes / 20, `${shrunk.bytes} of ${full.bytes} bytes are left`);
  assert.deepEqual(await files(), shrunk);
  await writer.close();
});
