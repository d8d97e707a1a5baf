/** The directory of a temporary store. No other program knows it, and none will open it again. */
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { atExit } from '../../base/at-exit.ts';
import { makeUniqueDirectory, NodeFileSystem } from '../../base/node-file-system.ts';
import { unsyncedPlatform } from '../../base/platform.ts';
import { removeTreeSync } from '../../base/remove.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import { openFailure } from '../directory/creation.ts';

/** At the exit, a worker may add a file to a folder that has just been emptied. */
const REMOVAL_ATTEMPTS = 5;

/** `open` gets an environment without syncs, whose lock excludes nobody and removes the directory as it is released. */
export async function inTemporaryDirectory<T>(
  environment: StoreEnvironment,
  open: (environment: StoreEnvironment, dir: string) => Promise<T>,
): Promise<T> {
  if (!(environment.fileSystem instanceof NodeFileSystem)) {
    throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', 'option temporary requires real files: use option dir here');
  }
  const dir = makeDirectory();
  const cancel = atExit(() => remove(dir));
  const release = async (): Promise<void> => {
    if (remove(dir)) cancel();
  };
  const fileSystem = new NodeFileSystem(unsyncedPlatform);
  try {
    return await open({ ...environment, fileSystem, lock: async () => ({ release }) }, dir);
  } catch (error) {
    await release();
    throw error;
  }
}

function makeDirectory(): string {
  const parent = resolve(tmpdir());
  try {
    return makeUniqueDirectory(join(parent, 'millrace-temporary-'));
  } catch (error) {
    throw openFailure(parent, error);
  }
}

function remove(dir: string, attempts: number = REMOVAL_ATTEMPTS): boolean {
  try {
    removeTreeSync(dir);
    return true;
  } catch {
    return attempts > 1 && remove(dir, attempts - 1);
  }
}
