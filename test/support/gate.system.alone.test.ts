import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { PLANTED_BUGS } from '../planted/catalogue.ts';
import { temporaryDirectory } from './temporary-directory.ts';
import { testPath } from './test-path.ts';

const ROOT = join(import.meta.dirname, '../..');
const script = (name: string): Promise<unknown> => import(import.meta.resolve(`../../scripts/${name}.mjs`));
const { hasTag, suiteOf, testFiles } = (await script('suites')) as {
  hasTag: (file: string, tag: string) => boolean;
  suiteOf: (file: string) => string;
  testFiles: () => string[];
};
const { changedPaths, gateFiles, needsEverything } = (await script('gate')) as {
  changedPaths: (root: string) => string[] | undefined;
  needsEverything: (path: string) => boolean;
  gateFiles: (files: string[], changed: string[] | undefined, bugs: typeof PLANTED_BUGS) => string[];
};

const FILES = testFiles();
const SOURCE_FOLDERS = readdirSync(join(ROOT, 'src')).filter((name) => !name.endsWith('.ts'));
const CORE = gateFiles(FILES, [], PLANTED_BUGS);
const addedBy = (...changed: string[]): string[] =>
  gateFiles(FILES, changed, PLANTED_BUGS).filter((file) => !CORE.includes(file));

test('a suffix or a folder is a tag, and the name itself is not', () => {
  const files = ['a/b.quick.alone', 'a/system/b', 'a/b.threads.disks', 'a/system', 'a/quick-b.threads'];
  const paths = files.map((file) => `test/${file}.test.ts`);
  assert.deepEqual(paths.map(suiteOf), ['quick', 'system', 'disks', 'engine', 'engine']);
  assert.deepEqual(
    paths.map((path) => hasTag(path, 'threads')),
    [false, false, true, false, true],
  );
});

test('the gate always runs the test of every planted bug', () => {
  for (const { name, caughtBy } of PLANTED_BUGS) {
    const file = testPath(caughtBy.file);
    assert.ok(['quick', 'engine'].includes(suiteOf(file)) || CORE.includes(file), name);
  }
});

test('a quick test, a page outside docs and the record of a pass add nothing to the core', () => {
  assert.deepEqual(addedBy(testPath('wal/writer'), 'CHANGELOG.md', '.ci/passed'), []);
});

test('a folder of the engine selects its own tests', () => {
  const selected = (path: string): string[] => gateFiles(FILES, [path], PLANTED_BUGS);
  const system = FILES.filter((file) => suiteOf(file) === 'system');
  for (const folder of SOURCE_FOLDERS) {
    const own = system.filter((file) => file.startsWith(`test/${folder}/`));
    assert.deepEqual(new Set(own.filter((file) => selected(`src/${folder}/a.ts`).includes(file))), new Set(own));
  }
  assert.ok(addedBy('src/append/lane.ts').every((file) => /\/append\b/.test(file)));
  assert.deepEqual(addedBy('wasm/kernel/text/json.h'), addedBy('src/text/a.ts'));
  assert.ok(addedBy('src/offsets/consume/consumer-moves.ts').includes(testPath('consume/system/kill')));
});

test('no system test of the engine or a product is beyond the reach of its source', () => {
  const sources = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .map((file) => `src/${file}`)
    .filter((path) => path.endsWith('.ts') && !needsEverything(path) && !path.startsWith('src/testing/'));
  const selected = gateFiles(FILES, sources, PLANTED_BUGS);
  const left = FILES.filter((file) => suiteOf(file) === 'system' && !selected.includes(file));
  assert.deepEqual(new Set(left.map((file) => file.split('/')[1])), new Set(['bench', 'docs', 'support']));
});

test('a change adds the tests of its product, its backend or backups, and no others', () => {
  const tests = {
    'src/products/consume/run.ts': 'consume/system/kill',
    'src/products/kafka/broker.ts': 'kafka/long-lists',
    'src/products/server/routes.ts': 'server/openapi',
    'src/products/cli/main.ts': 'package/bundle',
    'src/backends/s3/listing.ts': 'object/s3/outages',
    'src/backup/replica/replica.ts': 'replica/upkeep',
    'bench/main.ts': 'bench/check',
    'test/bits/campaign.ts': 'bits/whole-store',
    [testPath('wal/history')]: 'wal/history',
  };
  for (const [path, own] of Object.entries(tests)) {
    const added = addedBy(path);
    assert.deepEqual(
      Object.values(tests).filter((name) => added.includes(testPath(name))),
      [own],
    );
  }
  assert.ok(addedBy('src/backends/postgres/tables.ts').includes(testPath('transfers/transfers')));
});

test('everything runs for a path outside the components, and when the changes are unknown', () => {
  const all = FILES.filter((file) => suiteOf(file) === 'system');
  assert.deepEqual(gateFiles(FILES, undefined, PLANTED_BUGS), all);
  for (const path of ['package.json', '.ci/run', 'scripts/build.mjs', 'test/support/seed.ts'])
    assert.deepEqual(gateFiles(FILES, [path], PLANTED_BUGS), all, path);
});

test('changes count from the recorded commit, whether they are committed or not', (t) => {
  const folder = temporaryDirectory();
  t.after(() => folder.remove());
  const at = (path: string): string => join(folder.path, path);
  const env = { PATH: process.env['PATH'], HOME: folder.path };
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid'];
  const git = (...args: string[]) => String(execFileSync('git', [...author, ...args], { cwd: folder.path, env }));
  const commit = (): string => git('add', '--all') + git('commit', '--quiet', '--message=a') + git('rev-parse', 'HEAD');
  git('init', '--quiet', '--initial-branch=main');
  for (const name of ['kept', 'moved', 'edited']) writeFileSync(at(name), name);
  const passed = commit();
  assert.equal(changedPaths(folder.path), undefined);
  mkdirSync(at('.ci'));
  writeFileSync(at('.ci/passed'), passed);
  renameSync(at('moved'), at('née'));
  commit();
  for (const name of ['edited', 'new']) writeFileSync(at(name), 'other');
  assert.deepEqual(changedPaths(folder.path), ['.ci/passed', 'edited', 'moved', 'née', 'new']);
  for (const unknown of ['', 'HEAD', '1'.repeat(40)]) {
    writeFileSync(at('.ci/passed'), unknown);
    assert.equal(changedPaths(folder.path), undefined);
  }
});
