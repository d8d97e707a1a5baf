/** Where the files lie that threads start with. */
import { fileURLToPath, pathToFileURL } from 'node:url';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { rememberEntry } from './entry-check.ts';

/**
 * Where the worker entries lie. The only place that knows; programs that are bundled say it with `setWorkerFiles`.
 */
export interface WorkerFiles {
  /** Entry of the thread that writes the log. */
  readonly wal: URL;
  /** Entry of the threads that flush and compact. */
  readonly pool: URL;
  /** Entry of the threads of `millrace load --threads`. */
  readonly load: URL;
}

/** A program that was bundled as CommonJS has no `import.meta`. */
const HERE: string | URL = import.meta.url || pathToFileURL(__filename);
/** Threads run from the sources if this module does. */
const EXTENSION: string = String(HERE).endsWith('.ts') ? 'ts' : 'js';

export const workerFiles: WorkerFiles = {
  wal: new URL(/* turbopackIgnore: true */ `../../workers/wal.worker.${EXTENSION}`, HERE),
  pool: new URL(/* turbopackIgnore: true */ `../../workers/pool.worker.${EXTENSION}`, HERE),
  load: new URL(/* turbopackIgnore: true */ `../../workers/load.worker.${EXTENSION}`, HERE),
};
rememberEntries(true);

const NAMES = new Set(Object.keys(workerFiles));

/**
 * Says where the worker entries lie, for a program that a bundler made one file of: there `import.meta.url` is that of
 * the bundle. Call it before `open`; what is left out stays as it is. See `docs/guides/deploying.md#bundling`.
 * `ERR_MILLRACE_INVALID_ARGUMENT`: a name that is none of a worker, or a place that is no file URL.
 */
export function setWorkerFiles(files: Partial<WorkerFiles>): void {
  checkOptionNames(files, NAMES, 'setWorkerFiles');
  for (const [name, file] of Object.entries(files) as [string, unknown][]) {
    if (file instanceof URL && isFile(file)) continue;
    throw new MillraceError(
      'ERR_MILLRACE_INVALID_ARGUMENT',
      `setWorkerFiles: ${name} must be a file URL, such as new URL('./millrace-${name}.mjs', import.meta.url)`,
    );
  }
  Object.assign(workerFiles, files);
  rememberEntries(false);
}

/** Those of a store, whose threads may start days later. */
function rememberEntries(areOwn: boolean): void {
  for (const file of [workerFiles.wal, workerFiles.pool]) if (isFile(file)) rememberEntry(fileURLToPath(file), areOwn);
}

/** Threads start from files alone. */
function isFile(url: URL): boolean {
  try {
    return fileURLToPath(url) !== '';
  } catch {
    return false;
  }
}
