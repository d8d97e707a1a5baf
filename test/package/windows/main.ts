/** `npm run test:explore -- windows`: the built package on the Windows build of Node. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import type * as Millrace from '../../../src/index.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { numbered, SMALL_WAL, texts } from '../../support/test-store.ts';
import { CLI, LIBRARY } from '../project.ts';
import { tour } from '../store-tour.ts';
import { makePipesExclusive } from './exclusive-pipes.ts';

assert.equal(process.platform, 'win32');
makePipesExclusive();
const millrace = (await import(JSON.parse(LIBRARY) as string)) as typeof Millrace;
const WRITER: string = join(import.meta.dirname, 'writer.ts');

interface Running {
  readonly lines: readonly string[];
  readonly kill: () => Promise<unknown>;
}

/** With a space and an accent, as in many home directories. */
function folderFor(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'millrace café '));
  atEnd(t, () => rm(folder, { recursive: true, maxRetries: 10 }));
  return folder;
}

async function open(t: TestContext, options: Millrace.OpenOptions): Promise<Millrace.Store> {
  const store = await millrace.open(options.readOnly === true ? options : { wal: SMALL_WAL, ...options });
  atEnd(t, () => store.close());
  return store;
}

function run(cwd: string, args: readonly string[], input: string = ''): string {
  return execFileSync(process.execPath, args, { cwd, input, encoding: 'utf8', stdio: 'pipe' });
}

/** Resolves when the program has printed `count` lines. */
async function start(t: TestContext, args: readonly string[], count: number = 1): Promise<Running> {
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  const kill = (): Promise<unknown> => {
    child.kill('SIGKILL');
    return closed;
  };
  atEnd(t, kill);
  const lines: string[] = [];
  createInterface(child.stdout).on('line', (line) => lines.push(line));
  await until('the output', async () => lines.length >= count || child.exitCode !== null);
  assert.equal(child.exitCode, null);
  return { lines, kill };
}

async function valuesIn(store: Millrace.Store): Promise<(string | undefined)[]> {
  return texts((await store.stream('s')).read());
}

test("the README's example resumes in its second run", (t) => {
  const folder = folderFor(t);
  const readme = readFileSync(new URL('../../../README.md', import.meta.url), 'utf8');
  const [, example = ''] = /## Example.*?```ts(.*?)```/s.exec(readme) ?? [];
  writeFileSync(join(folder, 'example.mjs'), example.replace("'millrace'", LIBRARY));
  for (const offset of [0, 1]) assert.equal(run(folder, ['example.mjs']), `${offset} order-1 a sack of flour\n`);
});

for (const hasWal of [true, false]) {
  test(`a store ${hasWal ? 'with' : 'without'} a WAL appends, follows, flushes and reopens`, (t) =>
    tour(millrace, folderFor(t), hasWal));
}

test('the CLI ingests, compacts, backs up, restores, verifies, reads and serves', async (t) => {
  const folder = folderFor(t);
  run(folder, [CLI, 'ingest', '.\\data', 's'], 'wheat\nrye\n');
  run(folder, [CLI, 'compact', './data']);
  run(folder, [CLI, 'backup', 'data', join(folder, 'backups')]);
  run(folder, [CLI, 'restore', join(folder, 'backups'), 'copy']);
  run(folder, [CLI, 'verify', 'copy']);
  assert.equal(run(folder, [CLI, 'read', 'copy', 's']), 'wheat\nrye\n');
  const { lines } = await start(t, [CLI, 'serve', join(folder, 'copy'), '--host=127.0.0.1', '--port=0', '--json']);
  const { url } = JSON.parse(String(lines[0])) as { url: string };
  // `fetch` turns on keep-alive before it connects, which Wine refuses.
  const request = get(new URL('v1/streams/s/records', url), { agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  assert.match(await text(response), /wheat.*rye/s);
});

for (const [how, spell] of Object.entries<(path: string) => string>({
  'the same way': (path) => path,
  'with a lower-case drive letter': (path) => path.replace(/^./, (drive) => drive.toLowerCase()),
  'in capitals': (path) => path.toUpperCase(),
})) {
  test(`the lock refuses a second writer that spells the path ${how}`, async (t) => {
    const dir = join(folderFor(t), 'data');
    await start(t, [WRITER, dir]);
    await assert.rejects(open(t, { dir: spell(dir) }), { code: 'ERR_MILLRACE_LOCKED' });
  });
}

test('kills after a clean close free the lock and lose nothing, and a reader follows throughout', async (t) => {
  const dir = join(folderFor(t), 'data');
  const first = await open(t, { dir });
  await first.stream('s');
  await first.close();
  const reader = await open(t, { dir, readOnly: true });
  const followed = texts((await reader.stream('s')).read({ follow: true, limit: 300 }));
  for (let round = 0; round < 3; round += 1) {
    const { lines, kill } = await start(t, [WRITER, dir], 100);
    await kill();
    const store = await open(t, { dir });
    const values = await valuesIn(store);
    assert.deepEqual(values, numbered(Math.max(values.length, Number(lines.at(-1)) + 1), ''));
    await store.close();
  }
  assert.deepEqual(await followed, numbered(300, ''));
});

test('compaction merges and deletes segments that a reader has open, and a backup restores them', async (t) => {
  const folder = folderFor(t);
  const [dir, target, copy] = [join(folder, 'data'), join(folder, 'backups'), join(folder, 'copy')];
  const store = await open(t, { dir, compaction: { deleteGrace: 0 } });
  store.pauseCompaction();
  for (const value of numbered(8)) {
    await (await store.stream('s')).append(value);
    await store.flush();
  }
  const reader = await open(t, { dir, readOnly: true });
  assert.deepEqual(await valuesIn(reader), numbered(8));
  assert.equal((await store.compact({ force: true })).deletionError, undefined);
  await until('the merge', async () => (await reader.objects()).length === 1);
  assert.deepEqual(await store.objects({ state: 'deleting' }), []);
  await store.backup(target);
  await millrace.restore(target, copy);
  for (const each of [store, reader, await open(t, { dir: copy })]) {
    assert.deepEqual([await valuesIn(each), (await each.verify()).problems], [numbered(8), []]);
  }
});

test('a replica brings back a directory that was lost, twice', async (t) => {
  const folder = folderFor(t);
  const options = { dir: join(folder, 'data'), replica: { target: join(folder, 'replica'), restoreIfMissing: true } };
  for (let round = 0; round < 3; round += 1) {
    const store = await open(t, options);
    assert.deepEqual(await valuesIn(store), numbered(round));
    await (await store.stream('s')).append(`record ${round}`);
    await store.replicated();
    await store.close();
    await rm(options.dir, { recursive: true });
  }
});

test('a temporary store is removed at close', async (t) => {
  const count = (): number => readdirSync(tmpdir()).filter((name) => name.startsWith('millrace-temporary-')).length;
  const before = count();
  const store = await open(t, { temporary: true });
  const stream = await store.stream('s');
  await stream.append('x');
  await store.flush();
  assert.deepEqual([await texts(stream.read()), count()], [['x'], before + 1]);
  await store.close();
  assert.equal(count(), before);
});
