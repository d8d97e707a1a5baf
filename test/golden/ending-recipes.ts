/** The golden stores of version 9. */
import { open } from '../../src/index.ts';

const WAL = { slots: 2, slotBytes: 64 * 1024, flushInterval: 3_600_000 } as const;
const START = 1_700_000_000_000;
/** A thousand years, so that the content does not depend on the day of the test. */
const retention = { maxAge: 31_557_600_000_000, deleteWhenEmpty: true };

async function make(dir: string, backup?: string): Promise<void> {
  const store = await open({ dir, wal: WAL, compaction: false });
  try {
    const [created, emptied] = [await store.stream('created', { ifNew: { retention } }), await store.stream('emptied')];
    await emptied.configure({ retention });
    for (const stream of [created, emptied]) await stream.append(stream.name, { timestamp: START });
    await store.flush();
    await emptied.trim(1);
    if (backup !== undefined) await store.backup(backup);
  } finally {
    await store.close();
  }
}

export const makeEnding = (dir: string): Promise<void> => make(dir);
export const makeEndingBackup = (dir: string, scratch: string): Promise<void> => make(scratch, dir);
