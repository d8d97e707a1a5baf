/**
 * `npm test [-- filter... --option...]`: makes the checkout ready, then runs the tests with node:test: the
 * quick suite of `suites.mjs`, or those that are named, as with `--system`. Without arguments it prints only a summary.
 *
 * A filter is a part of a test file's path, such as `wal` or `ring/producer`, and matches in every suite.
 * Files run as `shared-processes.mjs` decides. With `--isolate`, each has its own process and real threads.
 * `--changed` runs the part of the system suite that `gate.mjs` chooses for the changes since the last gate.
 * Other options go to node as they are (`--test-name-pattern=recovery`).
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { changedPaths, gateFiles } from './gate.mjs';
import { ROOT } from './paths.mjs';
import { prepare } from './prepare.mjs';
import { runNode } from './run-command.mjs';
import { withSharedProcesses } from './shared-processes.mjs';
import { hasTag, suiteOf, SUITES, testFiles } from './suites.mjs';

/** Processes at a time. Many wait for a disk or a server: two for each core fill the gaps. */
const CONCURRENCY = 4;
/** Twice what a process needs on two slow cores: only a hang meets it. Tests have no bounds of their own. */
const TIMEOUT_MS = 300_000;
/** For the long forms, and for a run that has a `slow` file of the system suite. */
const SLOW_TIMEOUT_MS = 1_800_000;

/** In each test process. */
const PRELOADED = ['test/support/published-workers.ts', 'test/support/property-settings.ts'];
/** Keeps each module without its types, and compiled. Tests start thousands of processes that load the same ones. */
const COMPILE_CACHE = join(ROOT, 'node_modules/.cache/tests');

const USAGE =
  'usage: [MILLRACE_SEED=n] npm test -- [--quick] [--engine] [--system] [--disks] [--changed] [--isolate] ' +
  '[path part...] [--node-option=value...]';

const args = process.argv.slice(2);
const isIsolated = args.includes('--isolate');
const named = SUITES.filter((name) => args.includes(`--${name}`));
const isChanged = args.includes('--changed');
const options = args.filter((arg) => arg.startsWith('-') && ![...named, 'changed', 'isolate'].includes(arg.slice(2)));
const filters = args.filter((arg) => !arg.startsWith('-')).map(pathPart);

if (options.includes('--help') || options.includes('-h')) {
  console.log(USAGE);
  process.exit();
}
await prepare();

const files = testFiles();
const suites = named.length === 0 && filters.length === 0 && !isChanged ? ['quick'] : named;
const gated = isChanged ? await filesOfGate() : [];
const isAnySuite = suites.length === 0 && !isChanged;
const meant = files.filter((file) => isAnySuite || suites.includes(suiteOf(file)) || gated.includes(file));
const chosen = meant.filter((file) => filters.length === 0 || filters.some((filter) => file.includes(filter)));
const unmatched = filters.filter((filter) => !chosen.some((file) => file.includes(filter)));
if (unmatched.length > 0) {
  const among = suites.length === 0 ? '' : ` of the ${suites.join(' or ')} suite`;
  console.error(`millrace: no test file${among} has ${unmatched.join(' or ')} in its path\n${USAGE}`);
  process.exit(1);
}

const { SEED } = await import('../test/support/seed.ts').catch((error) => {
  console.error(`millrace: ${error.message}`);
  process.exit(2);
});
const banner = `millrace: test files: ${chosen.length}, MILLRACE_SEED=${SEED}`;
console.log(banner);
process.exitCode = await (isIsolated ? runTests(chosen) : withSharedProcesses(chosen, runTests));
console.log(banner);

async function filesOfGate() {
  const { PLANTED_BUGS } = await import('../test/planted/catalogue.ts');
  return gateFiles(files, changedPaths(ROOT), PLANTED_BUGS);
}

function runTests(entries, folder) {
  const hasSlowFile = chosen.some((file) => suiteOf(file) === 'system' && hasTag(file, 'slow'));
  const isSlow = isIsolated || process.env.MILLRACE_LONG === '1' || hasSlowFile;
  const flags = [
    ...PRELOADED.map((file) => `--import=${pathToFileURL(join(ROOT, file))}`),
    `--test-reporter=${new URL(args.length === 0 ? 'test-summary.mjs' : 'test-reporter.mjs', import.meta.url)}`,
    `--test-concurrency=${CONCURRENCY}`,
    `--test-timeout=${isSlow ? SLOW_TIMEOUT_MS : TIMEOUT_MS}`,
    ...options,
  ];
  // `--test` is last, so that node refuses an option without `=value` instead of taking the first file as its value.
  return runNode([...flags, '--test', ...entries], { env: { ...environment(), MILLRACE_RUN_FOLDER: folder } });
}

/**
 * With `NODE_EXTRA_CA_CERTS`, Node parses all its root certificates at startup, which doubles the time that a process
 * needs to start. Tests start thousands, and only the one that installs from the npm registry needs the certificates.
 */
function environment() {
  const { NODE_EXTRA_CA_CERTS, ...rest } = process.env;
  return { NODE_COMPILE_CACHE: COMPILE_CACHE, ...rest, MILLRACE_REGISTRY_CA_CERTS: NODE_EXTRA_CA_CERTS };
}

function pathPart(filter) {
  return filter.replaceAll('\\', '/').replace(/^\.\//, '');
}
