/**
 * Opens a store for writing as it was made, with a WAL or without. `open` alone would make one of a directory that was
 * mistyped.
 */
import { MillraceError } from '../../errors/millrace-error.ts';
import type { OpenOptions, Store } from '../../index.ts';
import { hasWal, holdsStore, refuseUnfinishedRestore } from '../../internal.ts';
import { open } from './engine.ts';

type DirectoryOptions = OpenOptions & { readonly dir: string };

/** Throws `ERR_MILLRACE_STORE_NOT_FOUND` instead of making a store. One without a WAL is opened without it. */
export async function openExisting(options: DirectoryOptions): Promise<Store> {
  const store = await openAsMade(options);
  if (store !== undefined) return store;
  const { dir } = options;
  refuseUnfinishedRestore(dir);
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
  if (!(await holdsStore(options.dir))) return undefined;
  return open(hasWal(options.dir) ? options : { ...options, wal: false });
}
