import { readdirSync, readlinkSync } from 'node:fs';

/** The descriptors of this process on Linux, except those of event loops: a spare WAL worker keeps its own a while. */
export function countOpenFiles(): number {
  if (process.platform !== 'linux') return 0;
  return readdirSync('/proc/self/fd').filter((name) => {
    try {
      return !/^(anon_inode|pipe):/.test(readlinkSync(`/proc/self/fd/${name}`));
    } catch {
      // It was that of the listing.
      return false;
    }
  }).length;
}
