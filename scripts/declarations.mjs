/**
 * Of the compiled modules, the package has only the declarations that an entry reaches, which are about half of them.
 * `files` in package.json names whole folders, because npm 12 takes minutes over a pattern that matches many files.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { filesBelow, ROOT } from './paths.mjs';

const FOLDERS = ['dist/src', 'dist/workers', 'dist/wasm'];

/** Lists the rest in `.npmignore` files. */
export async function ignoreUnreachedDeclarations() {
  // Not at the top: a fresh clone imports this module before it has installed anything.
  const { default: ts } = await import('typescript');
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const reached = new Set(Object.values(exports).flatMap(({ types }) => (types ? [posix.normalize(types)] : [])));
  for (const file of reached) {
    for (const { fileName } of ts.preProcessFile(readFileSync(join(ROOT, file), 'utf8')).importedFiles) {
      if (fileName.startsWith('.')) reached.add(posix.join(file, '..', fileName.replace(/\.[jt]s$/, '.d.ts')));
    }
  }
  // A list for each folder: npm matches each line against every file below it, so one list makes packing slow.
  for (const file of FOLDERS.flatMap(filesBelow).filter((name) => !reached.has(name))) {
    appendFileSync(join(ROOT, file, '../.npmignore'), `/${posix.basename(file)}\n`);
  }
}
