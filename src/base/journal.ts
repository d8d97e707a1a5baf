/**
 * Asks a file system whether it still has its journal. ext4 answers a sync with success when another one waited for the
 * same transaction before, and the disk refused it: what both wrote is gone after the next mount. The question is a
 * change of nothing, of the owner to the one that it has, which needs no right to the file. ext4 notices at the first
 * one, which it answers with success, and refuses the second. See docs/internals/decisions/wal.md.
 */
import { fchown, fchownSync } from 'node:fs';
import { promisify } from 'node:util';
import { isSystemError } from './system-error.ts';

const fchownPromise = promisify(fchown);
const TIMES = 2;
/** As an owner or a group. */
const UNCHANGED = -1;

/** Throws the system's error when the journal is lost. */
export function askJournalSync(descriptor: number): void {
  try {
    for (let time = 0; time < TIMES; time += 1) fchownSync(descriptor, UNCHANGED, UNCHANGED);
  } catch (error) {
    refuseLost(error);
  }
}

/** As `askJournalSync`, off the calling thread: a journal that is full makes whoever asks wait. */
export async function askJournal(descriptor: number): Promise<void> {
  try {
    for (let time = 0; time < TIMES; time += 1) await fchownPromise(descriptor, UNCHANGED, UNCHANGED);
  } catch (error) {
    refuseLost(error);
  }
}

/** Any other error is that of a file system without owners, and says nothing. */
function refuseLost(error: unknown): void {
  if (isSystemError(error, 'EROFS', 'EIO')) throw error;
}
