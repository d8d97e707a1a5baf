/**
 * Decides which test files share a process, and what that process loads first. Loading and optimizing the engine costs
 * each process more than most files need for their tests.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ROOT } from './paths.mjs';
import { isListed, suiteOf } from './suites.mjs';
import { LONG, NO_THREADS, REAL_THREADS } from './test-needs.mjs';

/** Holds the entries of a run. */
const SCRATCH = '.data';
/** Files in one process. These keep it far from its timeout, and leave work for every core until the end. */
const FILES_MAX = { quick: 30, engine: 20, system: 5, disks: 1 };

const MEASURES_PROCESS =
  /(memory|resource)Usage|collectGarbage|getHeapStatistics|limits\/heap|\/proc\/self|node:async_hooks/;

/** A file that matches one of these gets a process of its own. */
const NEEDS_OWN_PROCESS = [
  // Outside a suite, these hooks would apply to the tests of the other files.
  /^(afterEach|beforeEach)\(/m,
  // While it loads, the tests of the other files could end, and the last hooks would run early.
  /^(const .* = \(?)?await /m,
  MEASURES_PROCESS,
  // It listens to the whole process. Some warnings are emitted only once in each.
  /process\.(on|once)\(|\(process, '|coded-warnings/,
  // It replaces what other files use.
  /syncBuiltinESMExports|emulated-platform|setWorkerFiles/,
  /mock\.timers|mock\.method\((Date|Atomics|process|performance|\w+\.prototype)\b/,
  /process\.env\S* = |assign\(process\.env|process\.chdir/,
];

/** A file that speaks of threads, asks for the system's environment or watches a running job keeps its threads. */
const NEEDS_THREADS = /(?<!single.|openIn)thread|worker|\.producer\(|attachProducer|systemEnvironment|\.running\b/i;

/** The single-thread environment would load the engine before such a file has replaced a part of Node. */
const PATCHES_NODE = /syncBuiltinESMExports|emulated-platform/;

/** Calls `run` with the files to start, one for each process, and a folder that lasts as long as the run. */
export async function withSharedProcesses(files, run) {
  mkdirSync(join(ROOT, SCRATCH), { recursive: true });
  const folder = mkdtempSync(join(ROOT, SCRATCH, 'shared-'));
  try {
    return await run(
      processesOf(files).map((group, rank) => writeEntry(folder, rank, group)),
      folder,
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The long files come first and then the largest groups, so that the run ends with short processes. */
function processesOf(files) {
  const groups = [];
  for (const file of files) {
    const text = readFileSync(join(ROOT, file), 'utf8');
    const preloads = preloadsOf(file, text);
    const suite = suiteOf(file);
    const isLong = isListed(file, LONG);
    const isAlone = isLong || NEEDS_OWN_PROCESS.some((pattern) => pattern.test(text));
    const kind = isAlone ? file : [suite, file.split('/')[1], ...preloads].join();
    const group = groups.find((other) => other.kind === kind && other.files.length < FILES_MAX[suite]);
    if (group === undefined) groups.push({ kind, isLong, preloads, files: [file] });
    else group.files.push(file);
  }
  return groups.sort((a, b) => b.isLong - a.isLong || b.files.length - a.files.length);
}

/** The mutation tests use this too, so that they run a file as the gate does. */
export function preloadsOf(file, text) {
  const names = ['untracked-promises'];
  const hasThreads = isListed(file, REAL_THREADS) || NEEDS_THREADS.test(text) || PATCHES_NODE.test(text);
  if (!hasThreads || isListed(file, NO_THREADS)) names.push('single-thread-default');
  return names.map((name) => `test/support/${name}.ts`);
}

/** Node starts files in the order of their paths. The name is what a process that crashes or hangs is reported as. */
function writeEntry(folder, rank, { preloads, files }) {
  const first = files[0].replace(/^test\/|\.test\.ts$/g, '').replaceAll('/', '-');
  const others = files.length > 1 ? `-and-${files.length - 1}-more` : '';
  const entry = join(folder, `${String(rank).padStart(3, '0')}-${first}${others}.js`);
  writeFileSync(entry, [...preloads, ...files].map((file) => `import '../../${file}';\n`).join(''));
  return relative(ROOT, entry);
}
