/** What a directory tells of its store, without opening it. */
import { resolve } from 'node:path';
import { NodeFileSystem } from '../../base/node-file-system.ts';
import { loadChecksum } from '../../codec/checksum.ts';
import { openFailure, refuseRestoring } from './creation.ts';
import { hasLog, readIdentity } from './identity.ts';

/** Throws what `open` would if that cannot be told. */
export async function holdsStore(dir: string): Promise<boolean> {
  await loadChecksum();
  const root = resolve(dir);
  try {
    return readIdentity(new NodeFileSystem(), root) !== undefined;
  } catch (error) {
    throw openFailure(root, error);
  }
}

/** Whether the store in `dir` was made with a WAL. */
export function hasWal(dir: string): boolean {
  return hasLog(new NodeFileSystem(), resolve(dir));
}

/** Throws if a restore into `dir` has not finished. */
export function refuseUnfinishedRestore(dir: string): void {
  refuseRestoring(new NodeFileSystem(), resolve(dir));
}
