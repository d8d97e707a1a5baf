/** The golden stores of version 11. */
import { open } from '../../src/index.ts';

const START = 1_700_000_000_000;

/** Joined frames, and those of a publisher, of several epochs, with gaps, headers and a dated tombstone. */
async function make(dir: string, backup?: string): Promise<void> {
  await using store = await open({
    dir,
    wal: { slots: 2, slotBytes: 64 * 1024, flushInterval: 3_600_000 },
    compaction: { deleteGrace: 0, interval: 3_600_000, tombstoneRetention: '36500d' },
  });
  const events = await store.stream('events');
  const users = await store.stream('users', { cleanup: 'compact' });
  const fast = await store.stream('fast', { compression: 'lz4' });
  for (let round = 0; round < 2; round += 1) {
    for (let index = 0; index < 12; index += 1) {
      const timestamp = START + 1_000 * round + ((index * 37) % 100);
      const value = `{"round":${round},"index":${index},"state":"running"}`;
      const headers = index % 5 === 0 ? ([['trace', `t${index}`] as const, ['retry', null] as const] as const) : [];
      await events.append(value, { timestamp, headers });
      await fast.append(value, { timestamp });
      const isDeleted = round === 0 && index === 7;
      const records = [0, 1, 2].map((at) => ({ key: `user ${at === 1 ? 'any' : [round, index, at].join()}`, value }));
      await users.appendMany(records.map((record) => ({ ...record, value: isDeleted ? null : value, timestamp })));
    }
    await events.truncate({ after: (await events.info()).nextOffset - 2 });
    for (const id of [1, 2, 5]) await events.publisher('gateway').append(10 * round + id, '', { timestamp: START });
    await events.storeOffset('reader', round, { durable: true });
    await store.flush();
    await store.compact({ force: true });
  }
  if (backup !== undefined) await store.backup(backup);
}

export const makePacked = (dir: string): Promise<void> => make(dir);
export const makePackedBackup = (dir: string, scratch: string): Promise<void> => make(scratch, dir);
