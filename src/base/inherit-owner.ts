/** What root creates gets the owner of its directory, so that a command under `sudo` locks no service out. */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fchownSync,
  fstatSync,
  openSync,
  readlinkSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { withDescriptorSync } from './descriptors.ts';

const SET_GROUP_ID = 0o2000;

/**
 * For a new file, which is open as `file`, or a new folder. It gets the owner of `like`, and its group too unless the
 * folder above hands on its own. Never throws.
 */
export function inheritOwner(path: string, file?: number, like?: string): void {
  if (process.geteuid?.() !== 0) return;
  let descriptor = file;
  try {
    if (statSync(like ?? dirname(path)).uid === 0) return;
    // Not by its name, which that owner may have given to a link by now.
    descriptor ??= withDescriptorSync(() => openSync(path, constants.O_DIRECTORY | constants.O_NOFOLLOW));
    // The same goes for the folders above it. Linux tells where it really lies.
    const link = `/proc/self/fd/${descriptor}`;
    const real = existsSync(link) ? readlinkSync(link) : path;
    const above = statSync(dirname(real));
    const model = like === undefined ? above : statSync(like);
    const made = fstatSync(descriptor);
    fchownSync(descriptor, model.uid, (above.mode & SET_GROUP_ID) === 0 ? model.gid : above.gid);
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
