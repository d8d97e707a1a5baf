/** Files that are whole, and not ours to open. */
import assert from 'node:assert/strict';
import { before, suite, test } from 'node:test';
import { viewOf } from '../../src/base/bytes.ts';
import { atOnce } from '../../src/base/slices.ts';
import { loadChecksum, xxh64 } from '../../src/codec/checksum.ts';
import { BLOCK_FIELD, BLOCK_VERSION_MAX, blockSeed } from '../../src/coordinator/manifest/format.ts';
import { openManifest, writeGeneration } from '../../src/coordinator/manifest/manifest.ts';
import type { ManifestPlace } from '../../src/coordinator/manifest/place.ts';
import type { StateEvent } from '../../src/coordinator/state/event.ts';
import { withCode } from '../../src/testing/object-store-contract.ts';
import { commitRuns, makeStream, PLAIN, reserveKey, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { CURRENT_PATH, DIRECTORY, dump, openOver, pathOf, STORE_ID } from './fixture.ts';

async function made(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  const coordinator = await openOver(disk);
  await coordinator.createStream('s', PLAIN);
  await coordinator.close();
  return disk;
}

/** Changes the first block of a file and makes its checksum hold again. */
function reseal(disk: SimulatedDisk, path: string, change: (view: DataView) => void): void {
  const bytes = disk.contentOf(path);
  const view = viewOf(bytes);
  change(view);
  const end = 64 + view.getUint32(BLOCK_FIELD.payloadBytes, true);
  view.setBigUint64(0, xxh64(bytes.subarray(8, end), blockSeed(0)), true);
}

const MOST = Number.MAX_SAFE_INTEGER;
const OBJECT = { objectNumber: 3, bytes: 200, checksum: '0'.repeat(16), generation: 1 };

function placeOn(fileSystem: SimulatedDisk): ManifestPlace {
  return { fileSystem, directory: DIRECTORY, storeId: STORE_ID };
}

/** Offsets 0 to 5 are in object 1 and 5 to 10 in object 2, which job 1 holds. Object 3 is reserved. `events` follow. */
async function endingWith(events: readonly StateEvent[]): Promise<SimulatedDisk> {
  const disk = await made();
  const coordinator = await openOver(disk);
  await commitRuns(coordinator, [sampleRun(1, 0, 5)]);
  const inputKeys = [await commitRuns(coordinator, [sampleRun(1, 5, 5)])];
  await coordinator.claimJob('worker', { kind: 'rewrite', inputKeys, hints: {} }, 1_000);
  await reserveKey(coordinator);
  await coordinator.close();
  const { log, state } = await openManifest(placeOn(disk));
  log.begin(state.now);
  for (const event of events) atOnce(log.add(event));
  await log.append();
  await log.close();
  return disk;
}

function rewritten(firstOffset: number, nextOffset: number): StateEvent[] {
  const run = {
    ...sampleRun(1, firstOffset, nextOffset - firstOffset),
    parents: [{ objectNumber: 2, byteOffset: 64 }],
  };
  return [{ type: 'jobCommitted', jobId: 1, outputs: [{ ...OBJECT, runs: [run] }], dropped: [] }];
}

/** A relative commit whose second run starts at `offset`. */
function placedAt(offset: number): StateEvent[] {
  const runs = [sampleRun(1, 10, 0, { nextOffset: offset }), sampleRun(1, offset, 0, { byteOffset: 100 })];
  return [{ type: 'objectCommitted', ...OBJECT, relative: true, truncations: [], runs, refused: [], wal: undefined }];
}

function judgedAt(offset: number): StateEvent[] {
  return [...placedAt(20), { type: 'batchesJudged', objectNumber: 3, answer: [offset] }];
}

async function assertCorrupt(disk: SimulatedDisk): Promise<void> {
  for (const readOnly of [false, true]) {
    await assert.rejects(openOver(disk, { readOnly }), withCode('ERR_MILLRACE_MANIFEST_CORRUPT'));
  }
}

async function assertSurvivesSnapshot(disk: SimulatedDisk): Promise<void> {
  const coordinator = await openOver(disk, { logBytesMin: 1 });
  await makeStream(coordinator, 'later');
  const expected = await dump(coordinator);
  await coordinator.close();
  assert.equal(disk.statSync(pathOf(1, 'log')), undefined);
  const reopened = await openOver(disk);
  assert.deepEqual(await dump(reopened), expected);
  await reopened.close();
}

suite('manifest values that no snapshot could hold', () => {
  before(() => loadChecksum());

  const cases: [what: string, impossible: StateEvent[], possible: StateEvent[]][] = [
    ["a job's run that ends before its parent", rewritten(5, 9), rewritten(5, 10)],
    ["a job's run that starts behind its parent's end", rewritten(11, 12), rewritten(5, 12)],
    ["a job's run that leaves a gap", rewritten(6, 10), rewritten(5, 10)],
    ['an answer to a commit at the end of the safe integers', placedAt(MOST - 1), placedAt(MOST - 2)],
    ['an answer to a batch at the end of the safe integers', judgedAt(MOST - 1), judgedAt(MOST - 2)],
  ];
  for (const [what, impossible, possible] of cases) {
    test(`${what} is refused when the log is read`, async () => {
      await assertCorrupt(await endingWith(impossible));
      await assertSurvivesSnapshot(await endingWith(possible));
    });
  }

  for (const counter of ['nextStreamId', 'nextObjectNumber', 'nextJobId'] as const) {
    test(`a ${counter} that cannot count on is refused when the snapshot is read`, async () => {
      const disk = await made();
      const { log, state } = await openManifest(placeOn(disk));
      await log.close();
      state[counter] = MOST;
      await (await writeGeneration(placeOn(disk), 2, state)).log.close();
      await assertCorrupt(disk);
    });
  }

  test('the longest deletion deadline is not corruption, and its date fits a snapshot', async () => {
    const disk = new SimulatedDisk({ directories: ['/store'] });
    const coordinator = await openOver(disk);
    await makeStream(coordinator, 's', { deletionDeadline: MOST });
    await commitRuns(coordinator, [sampleRun(1, 0, 5)]);
    await coordinator.trim(1, 2);
    await coordinator.close();
    await assertSurvivesSnapshot(disk);
  });
});

suite('manifest refusals', () => {
  before(() => loadChecksum());

  for (const path of [CURRENT_PATH, pathOf(1, 'snapshot'), pathOf(1, 'log')]) {
    const name = path.slice(path.lastIndexOf('/') + 1);
    test(`a ${name} of a newer version is refused and left as it is`, async () => {
      const disk = await made();
      reseal(disk, path, (view) => view.setUint16(BLOCK_FIELD.version, BLOCK_VERSION_MAX + 1, true));
      const content = disk.contentOf(path).slice();
      for (const readOnly of [false, true]) {
        await assert.rejects(openOver(disk, { readOnly }), withCode('ERR_MILLRACE_FORMAT_TOO_NEW'));
      }
      assert.deepEqual(disk.contentOf(path), content);
    });

    test(`a ${name} of another store is refused`, async () => {
      const disk = await made();
      reseal(disk, path, (view) => view.setUint8(BLOCK_FIELD.storeId, 99));
      await assert.rejects(openOver(disk), withCode('ERR_MILLRACE_FOREIGN_FILE'));
    });

    test(`a ${name} with an unknown flag is not read`, async () => {
      const disk = await made();
      reseal(disk, path, (view) => view.setUint32(BLOCK_FIELD.flags, 6, true));
      await assert.rejects(openOver(disk), withCode('ERR_MILLRACE_MANIFEST_CORRUPT'));
    });
  }

  test("another store's directory is refused as a whole", async () => {
    const storeId = new Uint8Array(16).fill(0xee);
    await assert.rejects(openOver(await made(), { storeId }), withCode('ERR_MILLRACE_FOREIGN_FILE'));
  });

  test('a claimed payload of gigabytes is no reason to allocate them', async () => {
    const disk = await made();
    viewOf(disk.contentOf(pathOf(1, 'snapshot'))).setUint32(BLOCK_FIELD.payloadBytes, 0xffff_fff0, true);
    await assert.rejects(openOver(disk), withCode('ERR_MILLRACE_MANIFEST_CORRUPT'));
  });

  test('sound blocks whose events contradict the state are corruption, not a crash', async () => {
    const disk = await made();
    const log = disk.contentOf(pathOf(1, 'log'));
    const view = viewOf(log);
    const start = 72;
    // The stream that the block creates gets an id that does not come next.
    const payload = start + 64;
    const tag = log.indexOf(1, payload + 1);
    log[tag + 1] = 9;
    const end = payload + view.getUint32(start + BLOCK_FIELD.payloadBytes, true);
    view.setBigUint64(start, xxh64(log.subarray(start + 8, end), blockSeed(start)), true);
    await assert.rejects(openOver(disk), withCode('ERR_MILLRACE_MANIFEST_CORRUPT'));
  });
});
