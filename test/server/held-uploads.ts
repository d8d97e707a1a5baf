/** Objects in a directory, whose uploads wait while a certain file is there. */
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import type { ObjectStore, ObjectStoreComponent } from '../../src/object/object-store.ts';

/** What a descriptor of this module describes. */
export async function openObjectStore({ root, hold }: Readonly<Record<string, unknown>>): Promise<ObjectStore> {
  const store = new DirectoryObjectStore({ root: String(root) });
  const create = store.create.bind(store);
  store.create = async (...what) => {
    while (existsSync(String(hold))) await sleep(10);
    return create(...what);
  };
  return store;
}

export function heldUploads(root: string, hold: string): ObjectStoreComponent {
  const options = { root, hold };
  return { descriptor: { module: import.meta.url, options }, open: () => openObjectStore(options) };
}
