/**
 * Runs the test files of a directory in one process. Loading and optimizing the engine costs each process about half a
 * second, which is more than most files need for their tests.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, posix, relative } from 'node:path';
import { ROOT } from './paths.mjs';

/** A file that matches one of these gets a process of its own. */
const NEEDS_OWN_PROCESS = [
  // Hooks outside a suite would apply to the tests of the other files.
  /^(after|afterEach|beforeEach)\(/m,
  // It measures the whole process.
  /memoryUsage|collectGarbage|\/proc\/self/,
  // It listens to the whole process. Some warnings are emitted only once in each.
  /process\.(on|once)\(|\(process, '/,
  // It replaces what other files use.
  /syncBuiltinESMExports|emulated-platform|setWorkerFiles/,
  /mock\.timers|mock\.method\((Date|Atomics|process|\w+\.prototype)\b/,
];

/** Calls `run` with the files to start: one for each directory, and the files that need a process of their own. */
export async function withSharedProcesses(files, run) {
  const directories = new Map();
  for (const file of files.filter(canShare)) {
    const directory = posix.dirname(file);
    directories.set(directory, [...(directories.get(directory) ?? []), file]);
  }
  const groups = [...directories].filter(([, group]) => group.length > 1);
  groups.sort(([, a], [, b]) => b.length - a.length);
  const grouped = new Set(groups.flatMap(([, group]) => group));
  // Node starts files in the order of their paths. The largest groups come first, so that the run ends with short ones.
  const folder = mkdtempSync(join(ROOT, 'dist/shared-'));
  try {
    const entries = groups.map(([directory, group], rank) => writeEntry(folder, rank, directory, group));
    return await run([...entries, ...files.filter((file) => !grouped.has(file))]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function canShare(file) {
  const text = readFileSync(join(ROOT, file), 'utf8');
  return !NEEDS_OWN_PROCESS.some((pattern) => pattern.test(text));
}

function writeEntry(folder, rank, directory, files) {
  const name = posix.relative('dist', directory).replaceAll('/', '-');
  const entry = join(folder, `${String(rank).padStart(2, '0')}-${name}.js`);
  writeFileSync(entry, files.map((file) => `import '../../${file}';\n`).join(''));
  return relative(ROOT, entry);
}
