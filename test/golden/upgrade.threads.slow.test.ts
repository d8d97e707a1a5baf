/** Only a writer changes an old store, and a crash at any step of its first session loses nothing. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { SeededRandom } from '../../src/base/random.ts';
import { open, restore, type Store } from '../../src/index.ts';
import {
  type DiskSnapshot,
  openIn,
  randomSurvival,
  SimulatedDisk,
  SimulatedEnvironment,
} from '../../src/testing/index.ts';
import { StoreFolder } from '../support/test-store.ts';
import { assertIncludes, contentOf, contentOfFeeds, contentOfGolden } from './content.ts';
import { filesBelow, GOLDEN_CONSUMERS, GOLDEN_REPLICA, goldenContent, goldenPath, readBytes } from './fixtures.ts';
import { RECIPES } from './recipes.ts';

const DIRECTORY = '/store';

interface Golden {
  readonly title: string;
  readonly path: string;
  /** Absent where it was not written down. */
  readonly content?: object[];
}

const GOLDEN: readonly Golden[] = [
  ...RECIPES.filter(({ name }) => name !== 'manifest').map(({ name, version }) => ({
    title: `version ${version}, ${name}`,
    path: goldenPath(name, version),
    content: goldenContent(name, version) as object[],
  })),
  { title: 'consumers', path: GOLDEN_CONSUMERS },
  { title: 'replica', path: GOLDEN_REPLICA },
];

function isStore({ path }: Golden): boolean {
  return existsSync(join(path, 'STORE'));
}

async function everything(store: Store, readOnly: boolean = false): Promise<unknown[]> {
  return [...(await contentOf(store, readOnly)), ...(await contentOfFeeds(store))];
}

function assertUnchanged(copy: string, { path }: Golden): void {
  const names = (dir: string): string[] => readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort();
  assert.deepEqual(names(copy), names(path));
  for (const file of filesBelow(path)) assert.deepEqual(readBytes(join(copy, file)), readBytes(join(path, file)), file);
}

/** One session of a writer. Each needs a seed of its own, or it would draw the keys and the id of an earlier one. */
async function writing<Result>(disk: SimulatedDisk, seed: number, use: (store: Store) => Promise<Result>) {
  const hasWal = disk.statSync(`${DIRECTORY}/wal`) !== undefined;
  const options = hasWal ? {} : ({ wal: false, diskless: { slots: 2, slotBytes: 64 * 1024 } } as const);
  const environment = new SimulatedEnvironment({ fileSystem: disk, seed });
  try {
    await using store = await openIn(environment, { dir: DIRECTORY, compaction: false, ...options });
    return await use(store);
  } finally {
    environment.dispose();
  }
}

for (const golden of GOLDEN.filter(isStore)) {
  const { title, path, content } = golden;

  test(`reading, verifying and backing up change no byte: ${title}`, async (t) => {
    const folder = new StoreFolder(t);
    const backup = join(folder.parent, 'backup');
    cpSync(path, folder.dir, { recursive: true });
    const store = await open({ dir: folder.dir, readOnly: true });
    const found = await everything(store, true);
    assert.deepEqual((await store.verify()).problems, []);
    await store.backup(backup);
    await store.close();
    assertUnchanged(folder.dir, golden);
    if (content === undefined) return;
    // Only a writer knows the publishers.
    const readable = content.map((each) => ('publishers' in each ? { ...each, publishers: [] } : each));
    assertIncludes(found, readable, title);
    assertIncludes(await contentOfGolden('backup', backup), content, `backup of ${title}`);
  });

  test(`a kill or a power cut at any step of the first session loses nothing: ${title}`, async () => {
    const disk = new SimulatedDisk();
    for (const file of filesBelow(path)) disk.put(`${DIRECTORY}/${file}`, readBytes(join(path, file)));
    const before = await writing(disk.copy(), 1, everything);
    if (content !== undefined) assertIncludes(before, content, title);

    const steps: { snapshot: DiskSnapshot; killed: SimulatedDisk; isAcknowledged: boolean }[] = [];
    let isAcknowledged = false;
    const note = (): void => void steps.push({ snapshot: disk.snapshot(), killed: disk.copy(), isAcknowledged });
    disk.onStep = note;
    const after = await writing(disk, 2, async (store) => {
      const stream = await store.stream((await store.streams())[0]!.name);
      const appended = stream.append('upgraded', { key: 'upgraded' }).then(() => (isAcknowledged = true));
      // Without a WAL, only the flush acknowledges it.
      if (store.stats().wal !== undefined) await appended;
      await Promise.all([appended, store.flush()]);
      return everything(store);
    });
    note();
    assert.notDeepEqual(after, before);
    assert.ok(steps.length > 10);

    const random = new SeededRandom(1);
    for (const [index, step] of steps.entries()) {
      for (const crashed of [step.killed, SimulatedDisk.afterPowerLoss(step.snapshot, randomSurvival(random))]) {
        const found = await writing(crashed, 3, everything);
        const expected = !step.isAcknowledged && isDeepStrictEqual(found, before) ? before : after;
        assert.deepEqual(found, expected, `step ${index} of ${steps.length}`);
      }
    }
  });
}

for (const golden of GOLDEN.filter((each) => !isStore(each))) {
  test(`a restore changes no byte of its source: ${golden.title}`, async (t) => {
    const folder = new StoreFolder(t);
    const target = join(folder.parent, 'target');
    cpSync(golden.path, target, { recursive: true });
    await restore(target, folder.dir);
    assertUnchanged(target, golden);
  });
}
