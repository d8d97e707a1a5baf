/**
 * Asks a file system, after a sync, whether it still has its journal. When two threads wait for an ext4 transaction
 * that fails, one `fdatasync` can still report success. The store would then take a lost manifest commit for durable,
 * and reuse a WAL slot that is still needed.
 *
 * The question is two `fchown` calls that change nothing, and so need no right to the file. The first makes ext4 notice
 * that its journal was aborted, and the second then fails. Direct writes to the WAL only overwrite, so they need no
 * journal and skip the check. A folder outside the store skips it too, because the store must never risk changing that
 * folder's owner. The next sync inside the store checks the same journal.
 *
 * The check lengthens a sync by half. `npm run test:kill -- --power ext4 --probe --kills 200` reproduces false
 * successes without the engine. On failing ext4 disks, it lost 80 files in 164 runs without the check, 66 in 172 with
 * one call, and none in 170 with two.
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
