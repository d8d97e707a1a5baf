/** Which files of the system suite the gate runs. Tests are named by the start of their path below `test`. */
import { isListed, suiteOf } from './suites.mjs';

/** For every change, together with each file that a planted bug names. */
const CORE = ['kill/kill.', 'coordinator/postgres/contract.', 'docs/snippets.', 'support/services.'];

const CLI = [
  'cli/',
  'backup/batches.',
  'backup/killed-restore.',
  'backup/shared-restore.',
  'kafka/clients/',
  'package/',
  'server/lifecycle.',
  'server/time-filters.',
  'store/shared-owner.',
];
const SERVER = ['server/', 'cli/', 'coordinator/postgres/refused-ids.', 'examples/', 'kafka/commits/mirrors.'];
const KAFKA = [
  'kafka/',
  'backup/shared-restore.',
  'cli/serve-kafka.',
  'coordinator/postgres/bursts.',
  'coordinator/postgres/idle.',
  'store/shared-caches.',
];
const CONSUME = ['consume/', 'cli/feeds.', 'server/dashboard.', 'examples/'];
const LOAD = ['cli/load', 'cli/signals.', 'bench/floor.', 'bench/load.'];
const BACKUP = ['backup/', 'replica/', 'cli/backup.', 'cli/replica.', 'object/s3/real-server.'];
const S3 = [
  'object/s3/',
  'backup/kill.',
  'backup/lost-uploads.',
  'compaction/memory.',
  'package/oldest-peers.',
  'store/owner-s3.',
  'store/shared-s3.',
];
const POSTGRES = [
  'coordinator/postgres/',
  'backup/shared-restore.',
  'cli/shared.',
  'consume/system/',
  'deletion/postgres.',
  'package/oldest-peers.',
  'store/shared',
  'transfers/',
];
const TEXT = [...CLI, ...SERVER];
/** With the campaigns, which have no folder in `src`. */
const WAL = ['wal/', 'faults/', 'kill/'];
const STORE = ['store/', 'bits/', 'kill/', 'stress/'];
const COMPACTION = ['compaction/', 'deletion/'];
const EVERYTHING = [''];

/** What a changed path adds to the core. The first row that it starts with counts. */
const ROWS = Object.entries({
  'src/products/cli/': CLI,
  'src/products/client/': CLI,
  'src/products/command/': CLI,
  'src/products/lines/': TEXT,
  'src/text/': TEXT,
  'wasm/kernel/text': TEXT,
  'src/products/server/': SERVER,
  'src/server.ts': SERVER,
  'src/products/kafka/': KAFKA,
  'src/products/consume/': CONSUME,
  'src/products/load/': LOAD,
  'src/products/report/': [...LOAD, 'bench/report.'],
  'workers/load.worker.ts': LOAD,
  'src/products/': EVERYTHING,
  'src/backends/postgres/': POSTGRES,
  'src/postgres.ts': POSTGRES,
  'src/backends/s3/': S3,
  'src/s3.ts': S3,
  'src/backends/': EVERYTHING,
  'src/backup/': BACKUP,
  'src/testing/': ['compaction/', 'deletion/', 'docs/', 'faults/', 'wal/'],
  'src/stream/': ['stream/', 'read/collections.'],
  'src/store/consumer-': [...STORE, ...CONSUME],
  'src/store/': STORE,
  'src/compaction/': COMPACTION,
  'src/wal/': WAL,
  'src/index.ts': [],
  'src/internal.ts': [],
  'src/objects.ts': [],
  'workers/wal.worker.ts': WAL,
  'workers/pool.worker.ts': [...COMPACTION, 'store/threads/'],
  'wasm/': [],
  'bench/': ['bench/'],
  'examples/': ['examples/'],
  'docs/': ['docs/', 'cli/export/duckdb.'],
  'test/support/': EVERYTHING,
  'test/fixtures/': EVERYTHING,
  'test/golden/': EVERYTHING,
  'test/cli/': CLI,
  'test/server/': SERVER,
  'test/kafka/': KAFKA,
  'test/object/': S3,
  'test/docs/': ['docs/', 'cli/export/duckdb.', 'examples/', 'package/oldest-peers.'],
  'scripts/quick-tests.mjs': [],
  'scripts/suites.mjs': [],
  'scripts/test-needs.mjs': [],
  '.ci/passed': [],
});

/** A test runs itself. Without a row, `src/X/` and `test/X/` run the tests in `test/X/`, and other paths all tests. */
function testsOf(path) {
  const test = /^test\/(.+\.)test\.ts$/.exec(path)?.[1];
  if (test !== undefined) return [test];
  const row = ROWS.find(([start]) => path.startsWith(start));
  if (row !== undefined) return row[1];
  if (path.endsWith('.md')) return [];
  return /^(?:src|test)\/([^/]+\/)/.exec(path)?.slice(1) ?? EVERYTHING;
}

export function needsEverything(path) {
  return testsOf(path) === EVERYTHING;
}

/** The entries of this file, for `staleEntries`. */
export const GATE_ENTRIES = [...CORE, ...ROWS.flatMap(([, tests]) => tests)];

/** Chooses among test files. `changed` holds paths in the repository, or `undefined` if unknown. */
export function gateFiles(files, changed, plantedBugs) {
  const planted = plantedBugs.map(({ caughtBy }) => `${caughtBy.file}.`);
  const tests = [...new Set([...CORE, ...planted, ...(changed?.flatMap(testsOf) ?? EVERYTHING)])];
  return files.filter((file) => suiteOf(file) === 'system' && isListed(file, tests));
}
