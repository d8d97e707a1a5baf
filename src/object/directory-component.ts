/** A directory as an object store that has been chosen and not opened. Processes of one machine may share it. */
import { resolve, sep } from 'node:path';
import { NodeFileSystem, syncDirectory } from '../base/node-file-system.ts';
import { modeLike } from '../base/copy-mode.ts';
import { describeDirectoryStore, DirectoryObjectStore } from './directory-object-store.ts';
import type { ObjectStoreComponent } from './object-store.ts';

/**
 * The directory is made when the store is opened, unless it is only looked at. It is as private as `store`, and root
 * gives it to `store`'s owner.
 */
export function describeDirectory(path: string, readOnly = false, store?: string): ObjectStoreComponent {
  const root = resolve(path);
  return {
    descriptor: describeDirectoryStore({ root }),
    open: () => {
      const fileSystem = new NodeFileSystem();
      // The dot makes a link tell of what it leads to.
      const isLinked = (): boolean =>
        fileSystem.statSync(root)?.kind === 'other' && fileSystem.statSync(root + sep + '.') !== undefined;
      if (!readOnly && !isLinked()) fileSystem.makeDirectorySync(root, store, modeLike(store));
      return Promise.resolve(new DirectoryObjectStore({ root, fileSystem, syncDirectory }));
    },
  };
}
