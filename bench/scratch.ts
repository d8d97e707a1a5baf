/**
 * Directories of one run. They go when the process does, also when somebody breaks it off: the ballast alone is as
 * large as the machine's memory.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';

/** What shells add to the number of a signal that ended a program. */
const EXIT_SIGNAL = 128;

const made: string[] = [];

/** A new directory in `parent`, which is made as well where it is missing. */
export function makeScratch(parent: string, prefix: string): string {
  if (made.length === 0) removeAtExit();
  mkdirSync(parent, { recursive: true });
  const dir = mkdtempSync(join(parent, prefix));
  made.push(dir);
  return dir;
}

function removeAtExit(): void {
  process.once('exit', () => {
    // A child that is being killed may still write.
    for (const dir of made) rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => process.exit(EXIT_SIGNAL + constants.signals[signal]));
  }
}
