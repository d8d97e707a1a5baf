/** A program of the manual that has run once runs again, whatever an operator has done to its stores meanwhile. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { promisify } from 'node:util';
import { open, restore, type Store, type Stream, type StreamOptions } from '../../src/index.ts';
import { hasWal } from '../../src/internal.ts';
import { temporaryDirectory, type TemporaryDirectory } from '../support/temporary-directory.ts';
import { type Page, programOf, ROOT, runnablePages, storesIn } from './snippets.ts';

/** Their programs name fixed offsets from 1 on. */
const FIXED_OFFSETS = ['api.md', 'getting-started.md'];
/** The programs of these pages show `configure()`, and so change limits themselves. */
const CONFIGURING = ['retention.md', 'getting-started.md'];
/** `restore` needs an empty directory. */
const RESTORED = '-restored';
/** Making so many logs of the default size would take long. */
const SMALL_WAL = { slots: 3, slotBytes: 1024 * 1024 };
const RUNNER = `
console.log = () => undefined;
for (const [file, directory] of JSON.parse(process.argv[2])) {
  process.chdir(directory);
  await import(file);
}
`;

function opened(dir: string): Promise<Store> {
  return open(hasWal(dir) ? { dir } : { dir, wal: false });
}

async function withStreams<T>(dir: string, work: (stream: Stream) => Promise<T>): Promise<T[]> {
  await using store = await opened(dir);
  return await Promise.all((await store.streams()).map(async ({ name }) => work(await store.stream(name))));
}

/** Removes what every consumer of the stream has handled. A compacted stream holds a program's state. */
async function trim(stream: Stream, page: Page): Promise<void> {
  if (stream.config.cleanup === 'compact') return;
  const handled = (await stream.offsets()).map(({ offset }) => offset + 1);
  const most = FIXED_OFFSETS.includes(basename(page.path)) ? 1 : Infinity;
  await stream.trim(Math.min((await stream.info()).nextOffset, most, ...handled));
}

/** Puts the store on a new disk, from its replica if it has one. */
async function replace(dir: string): Promise<void> {
  const target = existsSync(`${dir}-replica`) ? `${dir}-replica` : `${dir}-saved`;
  if (!existsSync(target)) {
    await using store = await opened(dir);
    await store.backup(target);
  }
  rmSync(dir, { recursive: true });
  await restore(target, { dir, sameStore: true });
}

suite('the programs of the manual run again', () => {
  const pages = runnablePages().filter((page) => programOf(page).includes('await open('));
  let workplace: TemporaryDirectory;
  /** Below the package, so that modules find it by its name. */
  let folder: string;
  const fileOf = (page: Page): string => join(folder, `${basename(page.path)}.mjs`);
  const directoryOf = (page: Page): string => join(workplace.path, basename(page.path));

  async function runAll(): Promise<void> {
    const runs = JSON.stringify(pages.map((page) => [fileOf(page), directoryOf(page)]));
    await promisify(execFile)(process.execPath, [join(folder, 'runner.mjs'), runs], { timeout: 300_000 });
    await withStores(async (dir) => dir.endsWith(RESTORED) && rmSync(dir, { recursive: true }));
  }

  async function withStores(work: (dir: string, page: Page) => Promise<unknown>): Promise<void> {
    for (const page of pages) {
      const dirs = readdirSync(directoryOf(page)).map((name) => join(directoryOf(page), name));
      const stores = dirs.filter((dir) => existsSync(join(dir, 'STORE')));
      assert.notEqual(stores.length, 0, page.path);
      for (const dir of stores) await work(dir, page);
    }
  }

  before(async () => {
    workplace = temporaryDirectory();
    mkdirSync(join(ROOT, '.data'), { recursive: true });
    folder = mkdtempSync(join(ROOT, '.data/restarts-'));
    writeFileSync(join(folder, 'runner.mjs'), RUNNER);
    for (const page of pages) {
      mkdirSync(directoryOf(page));
      writeFileSync(fileOf(page), programOf(page));
      for (const name of storesIn(programOf(page)))
        await (await open({ dir: join(directoryOf(page), name), wal: SMALL_WAL })).close();
    }
    await runAll();
  });
  after(() => {
    rmSync(folder, { recursive: true });
    workplace.remove();
  });

  for (const [change, maxAge] of Object.entries({ raised: 1_000 * 86_400_000, lowered: 86_400_000 })) {
    test(`after an operator has ${change} the limits, which stay`, async () => {
      const limits = { retention: { maxAge }, keyCompaction: null, deletionDeadline: maxAge } satisfies StreamOptions;
      await withStores((dir) => withStreams(dir, (stream) => stream.configure(limits)));
      await runAll();
      await withStores((dir, { path }) =>
        withStreams(dir, async ({ name, config }) => {
          assert.deepEqual([config.deletionDeadline, config.keyCompaction], [maxAge, undefined], `${path}: ${name}`);
          if (!CONFIGURING.includes(basename(path))) assert.equal(config.retention.maxAge, maxAge, `${path}: ${name}`);
        }),
      );
    });
  }

  test('after a trim', async () => {
    await withStores((dir, page) => withStreams(dir, (stream) => trim(stream, page)));
    await runAll();
  });

  test('after a restore', async () => {
    await withStores(replace);
    await runAll();
  });
});
