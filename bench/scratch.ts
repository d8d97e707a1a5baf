/**
 * Directories of one run. They go when the process does, also when somebody breaks it off: the ballast alone is as
 * large as the machine's memory.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { makeDirectory } from './paths.ts';
import { endLeftServers } from './peers/servers/server.ts';

/** What shells add to the number of a signal that ended a program. */
const EXIT_SIGNAL = 128;

/** The directory of a whole run, in `parent`, which is made as well where it is missing. */
export function makeScratch(parent: string): string {
  const dir = mkdtempSync(join(makeDirectory(parent), 'millrace-bench-'));
  process.once('exit', () => remove(dir));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => process.exit(EXIT_SIGNAL + constants.signals[signal]));
  return dir;
}

/** Lends an empty directory for one sample. */
export async function inScratch<Result>(parent: string, use: (dir: string) => Promise<Result>): Promise<Result> {
  const dir = mkdtempSync(join(parent, 'sample-'));
  const clean = (): void => remove(dir);
  process.prependOnceListener('exit', clean);
  try {
    return await use(dir);
  } finally {
    process.off('exit', clean);
    clean();
  }
}

function remove(dir: string): void {
  endLeftServers(dir);
  // A child that is being killed may still write.
  rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
}
