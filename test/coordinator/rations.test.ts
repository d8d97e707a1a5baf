/** On a full disk, a change to the manifest is either refused or written with room from the reserve. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { embeddedCoordinator, type LocalCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import { MIB } from '../../src/limits/limits.ts';
import { keepReserve, RESERVE_FILE } from '../../src/store/directory/reserve-file.ts';
import { Reserve } from '../../src/store/space/reserve.ts';
import {
  commitRuns,
  makeStream,
  mergedOutput,
  PLAIN,
  reserveKey,
  sampleBatches,
  sampleCommit,
  sampleRun,
} from '../../src/testing/coordinator/samples.ts';
import { openOver } from './fixture.ts';
import { SmallDisk } from '../support/small-disk.ts';
import { coded } from '../support/test-store.ts';

const START = 1_000_000;

/** A manifest in which every change has something to do, on a disk that is full. */
async function fullManifest() {
  const small = new SmallDisk(2 * MIB);
  const { disk } = small;
  disk.makeDirectorySync('/store');
  keepReserve(disk, '/store');
  const clock = new ManualClock(START);
  const reserve = new Reserve(disk, '/store', () => small.freeBytes());
  const manifest = await openOver(disk, { clock, reserve });
  for (const name of ['plain', 'ahead']) await makeStream(manifest, name);
  await makeStream(manifest, 'bounded', { retention: { maxAge: 1 } });
  await makeStream(manifest, 'emptied', { retention: { maxAge: 1, deleteWhenEmpty: true } });
  await commitRuns(manifest, [sampleRun(4, 0, 10)]);
  await manifest.trim(4, 10);
  const taken = await commitRuns(manifest, [sampleRun(1, 0, 10)]);
  const free = await commitRuns(manifest, [sampleRun(1, 10, 10), sampleRun(3, 0, 10)]);
  await manifest.trimUnflushed(2, 5, 0);
  const [key, garbage] = [await reserveKey(manifest), await reserveKey(manifest)];
  await manifest.abortObject(garbage);
  const job = await manifest.claimJob('w', { kind: 'rewrite', inputKeys: [taken], hints: {} }, 5_000);
  assert.ok(job);
  small.fill();
  /** For each write to the manifest, whether room was lent for it. */
  const writes: boolean[] = [];
  const { onCall } = disk;
  disk.onCall = (call) => {
    if (call.operation === 'write' && call.path.startsWith('/store/manifest/'))
      writes.push((disk.statSync(`/store/${RESERVE_FILE}`)?.size ?? 0) < MIB);
    return onCall?.(call);
  };
  return { manifest, writes, clock, key, free, garbage, job };
}

type Scene = Awaited<ReturnType<typeof fullManifest>>;
type Calls = Record<string, (manifest: LocalCoordinator, scene: Scene) => Promise<unknown>>;

const BORROWING: Calls = {
  createStream: (manifest) => manifest.createStream('new', PLAIN),
  configureStream: (manifest) => manifest.configureStream(1, () => ({ ...PLAIN, compression: 'none' })),
  deleteStream: (manifest) => manifest.deleteStream(1),
  deleteEmptied: (manifest) => manifest.deleteEmptied([4]),
  trim: (manifest) => manifest.trim(1, 10),
  trimUnflushed: (manifest) => manifest.trimUnflushed(1, 30, 0),
  dropPendingTrims: (manifest) => manifest.dropPendingTrims(),
  truncateStream: (manifest) => manifest.truncateStream({ streamId: 1, nextOffset: 5, epoch: 1 }),
  advanceFlushed: (manifest) => manifest.advanceFlushed({ lane: 0, slotSequence: 1, blockSequence: 1 }),
  abortObject: (manifest, { key }) => manifest.abortObject(key),
  releaseJob: (manifest, { job }) => manifest.releaseJob(job.jobId, job.token),
  endJobs: (manifest) => manifest.endJobs(),
  confirmDeleted: (manifest, { garbage }) => manifest.confirmDeleted([garbage]),
};

const REFUSED: Calls = {
  declareFeed: (manifest) => manifest.declareFeed('all', ''),
  reserveObjects: (manifest) => manifest.reserveObjects(1),
  commitObject: (manifest, { key }) => manifest.commitObject(sampleCommit(key, [sampleRun(1, 20, 1)])),
  commitBatches: (manifest, { key }) =>
    manifest.commitBatches(sampleBatches(key, [sampleRun(1, 0, 1)], [[{ streamId: 1, run: 0 }]])),
  storeOffsets: (manifest) => manifest.storeOffsets(1, new Map([['reader', 1]])),
  claimJob: (manifest, { free }) => manifest.claimJob('w', { kind: 'rewrite', inputKeys: [free], hints: {} }, 5_000),
  renewJob: (manifest, { job }) => manifest.renewJob(job.jobId, job.token, 9_000),
  commitJob: (manifest, { job, key }) =>
    manifest.commitJob({ jobId: job.jobId, token: job.token, outputs: [mergedOutput(job, key)], dropped: [] }),
};

const POSTPONED: Calls = {
  expire: (manifest, { clock }) => (clock.advance(60_000), manifest.expire()),
  correctClock: (manifest, { clock }) => (clock.jump(START - 100_000), manifest.correctClock()),
};

for (const [name, call] of Object.entries(BORROWING)) {
  test(`${name} writes with room from the reserve`, async () => {
    const scene = await fullManifest();
    await call(scene.manifest, scene);
    assert.deepEqual(new Set(scene.writes), new Set([true]));
  });
}

for (const [name, call] of Object.entries(REFUSED)) {
  test(`${name} is refused before it writes`, async () => {
    const scene = await fullManifest();
    await assert.rejects(call(scene.manifest, scene), coded('ERR_MILLRACE_DISK_FULL'));
    assert.deepEqual(scene.writes, []);
  });
}

for (const [name, call] of Object.entries(POSTPONED)) {
  test(`${name} waits for room without an error`, async () => {
    const scene = await fullManifest();
    await call(scene.manifest, scene);
    assert.deepEqual(scene.writes, []);
  });
}

test('the cases above cover every method that changes the ledger', () => {
  const methods = Object.entries(embeddedCoordinator({} as never, {} as never));
  const changing = methods.filter(([, method]) => /ledger\.(change|create|correctClock)/.test(String(method)));
  assert.deepEqual(
    changing.map(([name]) => name).sort(),
    Object.keys({ ...BORROWING, ...REFUSED, ...POSTPONED }).sort(),
  );
});
