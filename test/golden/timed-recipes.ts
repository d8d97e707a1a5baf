/** The golden stores of version 10. */
import { open } from '../../src/index.ts';

async function make(dir: string, backup?: string): Promise<void> {
  const store = await open({
    dir,
    wal: { slots: 2, slotBytes: 64 * 1024, flushInterval: 3_600_000 },
    compaction: false,
  });
  try {
    const keyCompaction = { minLag: 60_000, maxLag: 3_600_000, tombstoneRetention: 0 };
    const compacted = await store.stream('created', { ifNew: { cleanup: 'compact', keyCompaction } });
    await compacted.append('value', { key: 'key', timestamp: 1_700_000_000_000 });
    await (await store.stream('configured')).configure({ keyCompaction: { maxLag: 1 } });
    await store.flush();
    if (backup !== undefined) await store.backup(backup);
  } finally {
    await store.close();
  }
}

export const makeTimed = (dir: string): Promise<void> => make(dir);
export const makeTimedBackup = (dir: string, scratch: string): Promise<void> => make(scratch, dir);
