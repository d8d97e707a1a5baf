/** What root creates gets the owner of its directory, so that a command under `sudo` locks no service out. */
import { accessSync, closeSync, constants, fchownSync, fstatSync, openSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { withDescriptorSync } from './descriptors.ts';

/** For a new file, which is open as `file`, or a new folder. It gets the owner of `like`. Never throws. */
export function inheritOwner(path: string, file?: number, like: string = dirname(path)): void {
  if (process.geteuid?.() !== 0) return;
  let descriptor = file;
  try {
    const { uid, gid } = statSync(like);
    if (uid === 0) return;
    // Not by its name, which that owner may have given to a link by now.
    descriptor ??= withDescriptorSync(() => openSync(path, constants.O_DIRECTORY | constants.O_NOFOLLOW));
    const made = fstatSync(descriptor);
    fchownSync(descriptor, uid, gid);
    // In a container, root may lack the right to write to the files of others.
    if (!isWritable(path)) fchownSync(descriptor, made.uid, made.gid);
  } catch {
    // Or the right to give files away, as on NFS.
  } finally {
    if (file === undefined && descriptor !== undefined) closeSync(descriptor);
  }
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
