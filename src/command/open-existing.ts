/**
 * Opens a store for writing as it was made, with a WAL or without. `open` alone would make one of a directory that was
 * mistyped.
 */
import { resolve } from 'node:path';
import { NodeFileSystem } from '../base/node-file-system.ts';
import { loadChecksum } from '../codec/checksum.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { openFailure, refuseRestoring } from '../store/directory/birth.ts';
import { hasLog, readIdentity } from '../store/directory/identity.ts';
import { open } from './engine.ts';
import type { OpenOptions } from '../store/config/options.ts';
import type { Store } from '../store/store.ts';

type DirectoryOptions = OpenOptions & { readonly dir: string };

/** Throws `ERR_MILLRACE_STORE_NOT_FOUND` instead of making a store. One without a WAL is opened without it. */
export async function openExisting(options: DirectoryOptions): Promise<Store> {
  const store = await openAsMade(options);
  if (store !== undefined) return store;
  const { dir } = options;
  refuseRestoring(new NodeFileSystem(), resolve(dir));
  throw new MillraceError('ERR_MILLRACE_STORE_NOT_FOUND', `${dir} holds no store: check the path`, {
    details: { directory: dir },
  });
}

/** As `openExisting`, but makes a store where there is none, and calls `made` then. */
export async function openOrMake(options: DirectoryOptions, made?: (store: Store) => void): Promise<Store> {
  const found = await openAsMade(options);
  if (found !== undefined) return found;
  const store = await open(options);
  made?.(store);
  return store;
}

/** `undefined` where there is no store. */
async function openAsMade(options: DirectoryOptions): Promise<Store | undefined> {
  await loadChecksum();
  const fileSystem = new NodeFileSystem();
  const root = resolve(options.dir);
  try {
    if (readIdentity(fileSystem, root) === undefined) return undefined;
  } catch (error) {
    throw openFailure(root, error);
  }
  return open(hasLog(fileSystem, root) ? options : { ...options, wal: false });
}
