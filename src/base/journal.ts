/**
 * Asks a file system whether it still has its journal. ext4 answers a sync with success when another one waited for the
 * same transaction before, and the disk refused it: what both wrote is gone after the next mount. The question is a
 * change of nothing, of the owner to the one that it has, which needs no right to the file. ext4 notices at the first
 * one, which it answers with success, and refuses the second. See docs/internals/decisions/wal.md.
 */
import { fchown, fchownSync, fstatSync } from 'node:fs';
import { promisify } from 'node:util';
import { isSystemError } from './system-error.ts';

const fchownPromise = promisify(fchown);
const TIMES = 2;
/** Only Node is relied on to take -1 for "as it is". Bun 1.3 takes it for the id 4294967294. */
const IS_NODE = process.versions['bun'] === undefined && process.versions['deno'] === undefined;

function presentOwner(descriptor: number): { readonly uid: number; readonly gid: number } {
  return IS_NODE ? { uid: -1, gid: -1 } : fstatSync(descriptor);
}

/** Throws the system's error when the journal is lost. */
export function askJournalSync(descriptor: number): void {
  try {
    const { uid, gid } = presentOwner(descriptor);
    for (let time = 0; time < TIMES; time += 1) fchownSync(descriptor, uid, gid);
  } catch (error) {
    refuseLost(error);
  }
}

/** As `askJournalSync`, off the calling thread: a journal that is full makes whoever asks wait. */
export async function askJournal(descriptor: number): Promise<void> {
  try {
    const { uid, gid } = presentOwner(descriptor);
    for (let time = 0; time < TIMES; time += 1) await fchownPromise(descriptor, uid, gid);
  } catch (error) {
    refuseLost(error);
  }
}

/** Any other error is that of a file system without owners, and says nothing. */
function refuseLost(error: unknown): void {
  if (isSystemError(error, 'EROFS', 'EIO')) throw error;
}
