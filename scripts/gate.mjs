/**
 * Which files of the system suite the gate runs: a fixed core, and those with a changed component in their name.
 * As a command, it tells `.ci/run` whether these are enough. If not, it says why and fails.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './paths.mjs';
import { hasTag, suiteOf } from './suites.mjs';

const CLI = ['cli', 'package', 'restore', 'clients'];
const WHOLE_STORE = ['store', 'bits', 'consume', 'kill/', 'stress'];
const FEATURES = ['feeds', 'search', 'offsets', 'publishers', 'deletion', 'read-only'];
/** The tests that exercise a component without having its name, by a word of their name or by a folder. */
const EXERCISED_BY = new Map(
  Object.entries({
    backup: ['replica', 'real-server'],
    cli: CLI,
    client: CLI,
    command: CLI,
    compaction: ['deletion', 'feeds'],
    consume: ['examples'],
    deletion: WHOLE_STORE,
    docs: ['examples'],
    feeds: WHOLE_STORE,
    lines: [...CLI, 'server/', 'examples'],
    offsets: [...WHOLE_STORE, 'publishers'],
    pool: ['compaction', 'deletion', 'threads'],
    postgres: ['shared', 'transfers', 'oldest-peers'],
    'read-only': [...WHOLE_STORE, 'backup'],
    report: ['load'],
    s3: ['oldest-peers'],
    server: ['cli', 'examples'],
    store: [...WHOLE_STORE, ...FEATURES],
    testing: ['compaction', 'deletion', 'docs', 'faults/', 'wal'],
    text: [...CLI, 'server/', 'examples'],
    tracking: ['offsets', 'publishers'],
    wal: ['faults/', 'kill/'],
  }),
);

/** Includes changes that are not committed. `undefined` without `.ci/passed`, the commit that it names, or git. */
export function changedPaths(root) {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' });
  try {
    const commit = readFileSync(join(root, '.ci/passed'), 'utf8').trim();
    // A name such as HEAD moves on with the changes.
    if (!/^[0-9a-f]{40}$/.test(commit)) return undefined;
    const tracked = git('diff', '--name-only', '--no-renames', '--relative', '-z', commit, '--');
    return (tracked + git('ls-files', '--others', '--exclude-standard', '-z')).split('\0').slice(0, -1);
  } catch {
    return undefined;
  }
}

/** The component that a path belongs to, such as `wal` or `cli`. `undefined` if any test may depend on the path. */
function componentOf(path) {
  if (/^test\/(support|fixtures|golden)\//.test(path)) return undefined;
  const inner = /^(?:src(?:\/products|\/backends)?|workers|wasm(?:\/kernel)?|test)\/([\w-]+)/.exec(path);
  return (inner ?? /^(bench|docs|examples)\//.exec(path))?.[1];
}

/** A test file needs only itself. */
function isLocal(path) {
  return path.endsWith('.test.ts') || path === '.ci/passed' || (path.endsWith('.md') && !path.includes('/'));
}

export function needsEverything(path) {
  return !isLocal(path) && componentOf(path) === undefined;
}

/** Chooses among test files. `changed` holds paths in the repository, or `undefined` if unknown. */
export function gateFiles(files, changed, plantedBugs) {
  const system = files.filter((file) => suiteOf(file) === 'system');
  if (changed === undefined || changed.some(needsEverything)) return system;
  const components = new Set(changed.filter((path) => !isLocal(path)).map(componentOf));
  const words = [...components].flatMap((component) => [component, ...(EXERCISED_BY.get(component) ?? [])]);
  return system.filter((file) => {
    const name = file.slice('test/'.length, file.indexOf('.'));
    const isCore = hasTag(file, 'core') || plantedBugs.some(({ caughtBy }) => caughtBy.file === name);
    return isCore || changed.includes(file) || words.some((word) => new RegExp(`\\b${word}\\b`).test(name));
  });
}

if (import.meta.main) {
  const changed = changedPaths(ROOT);
  const reason = changed === undefined ? '.ci/passed names no known commit' : changed.find(needsEverything);
  if (reason === undefined) console.log(`paths changed since the commit in .ci/passed: ${changed.length}`);
  else {
    console.log(`all tests run, because ${reason}${changed === undefined ? '' : ' has changed'}`);
    process.exitCode = 1;
  }
}
