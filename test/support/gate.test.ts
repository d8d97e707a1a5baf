import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { PLANTED_BUGS } from '../planted/catalogue.ts';
import { temporaryDirectory } from './temporary-directory.ts';

const ROOT = join(import.meta.dirname, '../../..');
const script = (name: string): Promise<unknown> => import(import.meta.resolve(`../../../scripts/${name}.mjs`));
const { changedPaths } = (await script('changed-paths')) as { changedPaths: (root: string) => string[] | undefined };
const { suiteOf } = (await script('suites')) as { suiteOf: (file: string) => string };
const { gateFiles } = (await script('gate-tests')) as {
  gateFiles: (files: string[], changed: string[] | undefined, bugs: typeof PLANTED_BUGS) => string[];
};

const compiled = (name: string): string => `dist/test/${name}.test.js`;
const FILES = readdirSync(join(ROOT, 'dist/test'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.js'))
  .map((file) => `dist/test/${file}`);
const CORE = gateFiles(FILES, [], PLANTED_BUGS);
const addedBy = (...changed: string[]): string[] =>
  gateFiles(FILES, changed, PLANTED_BUGS).filter((file) => !CORE.includes(file));

test('the gate always runs the test of every planted bug', () => {
  for (const { name, caughtBy } of PLANTED_BUGS) {
    const file = compiled(caughtBy.file);
    assert.ok(['quick', 'engine'].includes(suiteOf(file)) || CORE.includes(file), name);
  }
});

test('a change to the engine adds nothing to the core', () => {
  const changed = ['src/wal/writer.ts', 'workers/wal.worker.ts', 'wasm/lz4.ts', 'test/wal/writer.test.ts'];
  assert.deepEqual(addedBy(...changed, 'CHANGELOG.md', '.ci/passed'), []);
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
    'test/kill/child.ts': 'kill/steps',
    'test/wal/history.test.ts': 'wal/history',
  };
  for (const [path, own] of Object.entries(tests)) {
    const added = addedBy(path);
    assert.deepEqual(
      Object.values(tests).filter((name) => added.includes(compiled(name))),
      [own],
    );
  }
  assert.ok(addedBy('src/backends/postgres/tables.ts').includes(compiled('transfers/transfers')));
});

test('everything runs for a path without a row, and when the changes are unknown', () => {
  const all = FILES.filter((file) => suiteOf(file) === 'system');
  assert.deepEqual(gateFiles(FILES, undefined, PLANTED_BUGS), all);
  for (const path of ['package.json', '.ci/run', 'scripts/build.mjs', 'src/products/new/a.ts', 'test/support/seed.ts'])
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
