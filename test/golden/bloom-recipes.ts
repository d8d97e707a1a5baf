/** The golden stores of version 12. */
import { open } from '../../src/index.ts';

const START = 1_700_000_000_000;
const IDS = ['a', '', 'café', 'caf\\u00e9 \\ud83d\\ude00', 'line\\nbreak', 'x'.repeat(64), 'x'.repeat(65)];

/** A run of two packed chunks with every kind of term and with tracking, and a run that is too small for filters. */
async function make(dir: string, backup?: string): Promise<void> {
  await using store = await open({
    dir,
    wal: { slots: 2, slotBytes: 64 * 1024, flushInterval: 3_600_000 },
    compaction: { deleteGrace: 0, interval: 3_600_000 },
  });
  const events = await store.stream('events');
  const few = await store.stream('few');
  for (let index = 0; index < 28; index += 1) {
    const timestamp = START + index;
    const value = `{"id":"${IDS[index] ?? `id-${index}`}","tags":["t${index % 3}"],"text":"${'ab'.repeat(1_300)}"}`;
    const key = index % 9 === 0 ? null : index === 1 ? Buffer.of(0xff, 0) : `key ${index}`;
    await events.append(value, { key, timestamp, headers: index % 2 === 0 ? [['trace', `t${index}`]] : [] });
    await few.append(`{"id":"id-${index}","state":"running"}`, { timestamp });
  }
  await events.storeOffset('reader', 3, { durable: true });
  await store.flush();
  await store.compact({ force: true });
  if (backup !== undefined) await store.backup(backup);
}

export const makeBlooms = (dir: string): Promise<void> => make(dir);
export const makeBloomsBackup = (dir: string, scratch: string): Promise<void> => make(scratch, dir);
