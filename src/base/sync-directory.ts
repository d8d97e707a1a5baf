import { promises } from 'node:fs';
import { withDescriptor } from './descriptors.ts';
import { askJournal } from './journal.ts';
import { systemPlatform } from './platform.ts';

export type SyncDirectory = (path: string) => Promise<void>;

/** As `NodeFileSystem.syncDirectorySync`, off the calling thread. */
export async function syncDirectory(path: string): Promise<void> {
  if (!systemPlatform.syncsDirectories) return;
  const directory = await withDescriptor(() => promises.open(path, 'r'));
  try {
    await directory.sync();
    await askJournal(directory.fd);
  } finally {
    await directory.close();
  }
}
