/**
 * Compiles the product and the benchmarks into `dist`, copies what they load at run time, and bundles the package.
 * `node scripts/build.mjs` builds; `ensureBuilt` builds only if a source changed since the last build that succeeded.
 */
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { bundle } from './bundle.mjs';
import { ignoreUnreachedDeclarations } from './declarations.mjs';
import { filesBelow, ROOT } from './paths.mjs';
import { runNode } from './run-command.mjs';

/** Holds the fingerprint of the sources of the last build that succeeded. */
const STAMP = 'dist/.fingerprint';
/** The benchmarks and the bundled programs of tests import helpers from `test`, but no test file. */
const SOURCE_FOLDERS = ['src', 'workers', 'wasm', 'bench', 'test/docs', 'test/kill', 'test/support'];
/** Everything outside the source folders that decides what tsc emits. */
const CONFIGURATION = [
  'tsconfig.json',
  'tsconfig.source.json',
  'package.json',
  'package-lock.json',
  'scripts/build.mjs',
  'scripts/bundle.mjs',
  'scripts/bundle-barrels.mjs',
  'scripts/bundle-layers.mjs',
  'scripts/declarations.mjs',
];
/** Loaded at run time from beside the compiled module. */
const COPIED_FOLDERS = ['src', 'workers', 'wasm'];
const COPIED_EXTENSIONS = /\.(wasm|json|sql|html|css|svg)$|^src\/products\/server\/dashboard\/.*\.js$/;

// Every script that builds, tests or starts imports this one, so each gives an older Node the same message.
const OLDEST_NODE = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')).engines.node.slice('>='.length);
if (process.versions.node.localeCompare(OLDEST_NODE, 'en', { numeric: true }) < 0) {
  console.error(`millrace needs Node ${OLDEST_NODE} or later, but this is Node ${process.versions.node}: upgrade Node`);
  process.exit(1);
}

/** Builds if the sources differ from those of the last good build. */
export async function ensureBuilt() {
  const fingerprint = fingerprintOfSources();
  const last = readIfPresent(STAMP);
  if (last === fingerprint) return;
  const reason = last === undefined ? 'there is no build yet' : 'the sources changed since the last build';
  console.error(`millrace: ${reason}; running tsc`);
  await build(fingerprint);
}

/** Contents and not times: a checkout of an older commit, or a restored cache, has times that say nothing. */
function fingerprintOfSources() {
  const hash = createHash('sha256');
  for (const file of [...CONFIGURATION, ...SOURCE_FOLDERS.flatMap(filesBelow)]) {
    const content = readFileSync(join(ROOT, file));
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return hash.digest('hex');
}

/** The fingerprint is taken before tsc reads the first file: an edit made meanwhile leads to another build. */
async function build(fingerprint) {
  rmSync(join(ROOT, 'dist'), { recursive: true, force: true });
  // Emits only: `npm run types` is the type check.
  const tsc = join(ROOT, 'node_modules/typescript-native/bin/tsc');
  const code = await runNode([tsc, '-p', 'tsconfig.source.json', '--noCheck', '--noEmit', 'false']);
  if (code !== 0) throw new Error('the build failed: see the errors above');
  copyAssets();
  await Promise.all([bundle(), ignoreUnreachedDeclarations()]);
  writeFileSync(join(ROOT, STAMP), fingerprint);
}

function copyAssets() {
  for (const file of COPIED_FOLDERS.flatMap(filesBelow).filter((name) => COPIED_EXTENSIONS.test(name))) {
    const target = join(ROOT, 'dist', file);
    mkdirSync(dirname(target), { recursive: true });
    copyFileSync(join(ROOT, file), target);
  }
}

function readIfPresent(file) {
  try {
    return readFileSync(join(ROOT, file), 'utf8');
  } catch {
    return undefined;
  }
}

if (import.meta.main) await build(fingerprintOfSources());
