/**
 * Decides which test files share a process. Loading and optimizing the engine costs each process more than most files
 * need for their tests.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ROOT } from './paths.mjs';
import { hasTag, preloadsOf, suiteOf } from './suites.mjs';

/** Holds the entries of a run. */
const SCRATCH = '.data';
/** Files in one process. These keep it far from its timeout, and leave work for every core until the end. */
const FILES_MAX = { quick: 30, engine: 20, system: 5, disks: 1 };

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

/** The slow files come first and then the largest groups, so that the run ends with short processes. */
function processesOf(files) {
  const groups = [];
  for (const file of files) {
    const preloads = preloadsOf(file);
    const suite = suiteOf(file);
    const isSlow = hasTag(file, 'slow');
    const isAlone = isSlow || hasTag(file, 'alone');
    const kind = isAlone ? file : [suite, file.split('/')[1], ...preloads].join();
    const group = groups.find((other) => other.kind === kind && other.files.length < FILES_MAX[suite]);
    if (group === undefined) groups.push({ kind, isSlow, preloads, files: [file] });
    else group.files.push(file);
  }
  return groups.sort((a, b) => b.isSlow - a.isSlow || b.files.length - a.files.length);
}

/** Node starts files in the order of their paths. The name is what a process that crashes or hangs is reported as. */
function writeEntry(folder, rank, { preloads, files }) {
  const first = files[0].replace(/^test\/|\..*/g, '').replaceAll('/', '-');
  const others = files.length > 1 ? `-and-${files.length - 1}-more` : '';
  const entry = join(folder, `${String(rank).padStart(3, '0')}-${first}${others}.js`);
  writeFileSync(entry, [...preloads, ...files].map((file) => `import '../../${file}';\n`).join(''));
  return relative(ROOT, entry);
}
