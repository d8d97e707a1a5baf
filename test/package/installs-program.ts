/** Programs of the test `installs`. Each runs in a project whose `node_modules` it then removes or replaces. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Millrace from '../../src/index.ts';

const BUNDLE = resolve('node_modules/millrace/dist/bundle');
const { open, setWorkerFiles } = (await import(pathToFileURL(join(BUNDLE, 'index.js')).href)) as typeof Millrace;
const WAL = { slots: 2, slotBytes: 65_536 };
const VALUE = 'x'.repeat(1_000);
/** Several times what the WAL holds. */
const RECORDS = 1_000;

const warnings: unknown[] = [];
process.removeAllListeners('warning').on('warning', ({ code }: Error & { code?: string }) => warnings.push(code));

function outage(reason: string, cause: RegExp): (error: unknown) => true {
  return (error) => {
    const { code, details, message } = error as Millrace.MillraceError;
    assert.deepEqual([code, details['reason']], ['ERR_MILLRACE_UNAVAILABLE', reason], message);
    assert.match(message, cause);
    return true;
  };
}

async function fill(store: Millrace.Store): Promise<void> {
  const stream = await store.stream('s', { cleanup: 'compact' });
  for (let n = 0; n < RECORDS; n += 10)
    await stream.appendMany(Array.from({ length: 10 }, (_, index) => ({ key: `${n + index}`, value: VALUE })));
  await store.flush();
}

/** Fills the store, whose flushes must report `expected` and then go on. */
async function fillInOutage(store: Millrace.Store, expected: (error: unknown) => true): Promise<void> {
  const failures: unknown[] = [];
  store.on('flushFailed', (error) => failures.push(error));
  await fill(store);
  assert.ok(failures.length > 0 && failures.every(expected));
}

async function compactionError(store: Millrace.Store): Promise<unknown> {
  const failed = new Promise((resolve) => void store.once('compactionFailed', resolve));
  return Promise.race([failed, store.compact({ force: true }).then(() => failed)]).catch((error: unknown) => error);
}

async function expectAll(): Promise<void> {
  const reader = await open({ dir: 'data', readOnly: true });
  const keys = new Set<string>();
  for await (const { key } of (await reader.stream('s')).read()) keys.add(String(key));
  assert.equal(keys.size, RECORDS);
  await reader.close();
}

/** `folder` is away for the store's first flushes and its first merge. */
async function outlast(folder: string, cause: RegExp): Promise<void> {
  const store = await open({ dir: 'data', wal: WAL, compaction: false });
  await (await store.stream('first')).append('a');
  renameSync(folder, 'away');
  await fillInOutage(store, outage('install', cause));
  outage('install', cause)(await compactionError(store));
  await assert.rejects(store.backup('backups'), outage('install', cause));
  renameSync('away', folder);
  await store.compact({ force: true });
  assert.ok((await store.backup('backups')).copiedObjects > 0);
  await store.close();
  await expectAll();
  assert.deepEqual(warnings, ['MILLRACE_FILES_MISSING']);
}

/** Each thread has its own objects. Only its workers import the package. */
async function customObjects(needs: string): Promise<NonNullable<Millrace.OpenOptions['objects']>> {
  const source = `import { MemoryObjectStore } from 'millrace/objects';
    export const openObjectStore = async () => new MemoryObjectStore();`;
  writeFileSync('main.mjs', source);
  writeFileSync('worker.mjs', `import '${needs}'; ${source}`);
  const { openObjectStore } = (await import(pathToFileURL('main.mjs').href)) as { openObjectStore: () => never };
  return { descriptor: { module: pathToFileURL('worker.mjs').href, options: {} }, open: openObjectStore };
}

/** Any code of it that runs leaves a file. */
function installAnotherRelease(): void {
  for (const name of readdirSync(BUNDLE)) rmSync(join(BUNDLE, name), { recursive: true });
  for (const name of ['pool.worker.js', 'wal.worker.js'])
    writeFileSync(join(BUNDLE, name), `(await import('node:fs')).writeFileSync('ran', ''); export function run() {}`);
}

const PROGRAMS: Record<string, () => Promise<void>> = {
  everything: () => outlast('node_modules', /node_modules/),
  piscina: () => outlast('node_modules/piscina', /piscina/),
  halfPiscina: () => outlast('node_modules/piscina/package.json', /package\.json/),

  emptyPiscina: async () => {
    const store = await open({ dir: 'data', wal: WAL, compaction: false });
    const file = 'node_modules/piscina/dist/index.js';
    const content = readFileSync(file);
    writeFileSync(file, '');
    await fillInOutage(store, outage('install', /piscina.*incomplete/));
    writeFileSync(file, content);
    await store.compact({ force: true });
    await store.close();
  },

  custom: async () => {
    const store = await open({ dir: 'data', wal: WAL, compaction: false, objects: await customObjects('xxhash-wasm') });
    await (await store.stream('first')).append('a');
    renameSync('node_modules', 'away');
    const filled = fillInOutage(store, outage('install', /node_modules/));
    await new Promise((resolve) => void store.once('flushFailed', resolve));
    await sleep(500);
    renameSync('away', 'node_modules');
    await filled;
    await store.close();
  },

  neverInstalled: async () => {
    const store = await open({ dir: 'data', wal: WAL, objects: await customObjects('no-such-package') });
    await assert.rejects(fill(store), { code: 'ERR_MILLRACE_WORKER_DIED', message: /no-such-package/ });
    await store.close();
  },

  brokenWorker: async () => {
    writeFileSync('broken.mjs', "import 'no-such-package';");
    for (const worker of ['pool', 'wal']) {
      setWorkerFiles({ [worker]: pathToFileURL('broken.mjs') });
      const store = await open({ dir: worker, wal: WAL });
      await assert.rejects(fill(store), { code: 'ERR_MILLRACE_WORKER_DIED', message: /no-such-package/ });
      await store.close();
    }
  },

  checksums: () => outlast('node_modules/xxhash-wasm', /xxhash-wasm/),

  diskless: async () => {
    renameSync('node_modules', 'away');
    const store = await open({ dir: 'data', wal: false, diskless: { interval: 1 } });
    await fillInOutage(store, outage('install', /node_modules/));
    await store.close();
    await expectAll();
  },

  open: async () => {
    renameSync('node_modules', 'away');
    await assert.rejects(open('data'), outage('install', /WAL worker/));
    renameSync('away', 'node_modules');
    const store = await open({ dir: 'data', wal: WAL });
    await fill(store);
    await store.close();
    await expectAll();
  },

  threads: async () => {
    let started = 0;
    process.on('worker', () => (started += 1));
    const store = await open({ dir: 'data', wal: WAL, compaction: false });
    await (await store.stream('first')).append('a');
    renameSync('node_modules', 'away');
    await fillInOutage(store, outage('install', /node_modules/));
    assert.equal(started, 1);
    renameSync('away', 'node_modules');
    while (started === 1) await fill(store).then(() => sleep(200));
    await store.close();
  },

  release: async () => {
    const store = await open({ dir: 'data', wal: WAL, compaction: false });
    await (await store.stream('first')).append('a');
    installAnotherRelease();
    const changed = outage('release', /another release.*restart/);
    await fillInOutage(store, changed);
    changed(await compactionError(store));
    await assert.rejects(store.backup('backups'), changed);
    await assert.rejects(open('other'), changed);
    await (await store.stream('lines')).appendLines(Buffer.from('a\nb\n'));
    await store.close();
    await expectAll();
    assert.deepEqual([existsSync('ran'), warnings], [false, ['MILLRACE_RELEASE_CHANGED']]);
  },

  running: async () => {
    const store = await open({ dir: 'data', wal: WAL, compaction: false });
    await fill(store);
    store.on('flushFailed', assert.ifError);
    installAnotherRelease();
    await fill(store);
    await store.close();
    assert.ok(!existsSync('ran'));
  },

  closing: async () => {
    const store = await open({ dir: 'data' });
    await (await store.stream('s')).appendMany(Array.from({ length: 3_000 }, () => VALUE));
    installAnotherRelease();
    await store.close();
    assert.equal(readdirSync('data/objects').length > 0 && !existsSync('ran'), true);
  },
};

await PROGRAMS[process.argv[2]!]!();
console.log('done');
