/** The golden stores of version 8: feeds, with their indexes and journals. */
import { open, type Store } from '../../src/index.ts';
import { openIn, SimulatedDisk, SimulatedEnvironment } from '../../src/testing/index.ts';
import { SMALL_WAL } from '../support/test-store.ts';
import { copyOut } from './compressed-recipe.ts';

const DIRECTORY = '/store';
const START = 1_700_000_000_000;

async function appendRound(store: Store, round: number): Promise<void> {
  for (const name of ['order-1', 'other', 'order-2', 'order-1']) {
    const record = (index: number) => ({ value: `${name} ${round}.${index}`, timestamp: START + round });
    await (await store.stream(name)).appendMany([record(0), record(1)]);
  }
}

/** Two feeds with records from before and after their declaration, of which some are trimmed. */
async function begin(store: Store): Promise<void> {
  await appendRound(store, 0);
  await store.feed('orders', { prefix: 'order-' });
  await store.feed('all', { prefix: '' });
  await appendRound(store, 1);
  await (await store.stream('order-2')).trim(1);
  await store.flush();
}

async function goOn(store: Store, round: number): Promise<void> {
  await appendRound(store, round);
  const feed = await store.feed('orders');
  await feed.storeOffset('totals', (await feed.info()).nextPosition - 2, { durable: true });
}

/** A truncated offset is used again. */
export async function makeFeeds(dir: string): Promise<void> {
  const store = await open({ dir, wal: SMALL_WAL, compaction: false });
  await begin(store);
  await (await store.stream('order-1')).truncate({ after: 6 });
  await goOn(store, 2);
  await store.close();
}

export async function makeKilledFeeds(dir: string): Promise<void> {
  const disk = new SimulatedDisk();
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  const store = await openIn(environment, { dir: DIRECTORY, wal: SMALL_WAL, compaction: false });
  await begin(store);
  await goOn(store, 2);
  copyOut(disk, DIRECTORY, dir);
  await store.close();
  environment.dispose();
}

/** Pages that were moved, pages in the snapshot, and pages in the log. */
export async function makeJournals(dir: string): Promise<void> {
  const store = await open({ dir, wal: false, diskless: { interval: 1 }, compaction: { deleteGrace: 0 } });
  store.pauseCompaction();
  await begin(store);
  await store.compact({ force: true });
  await goOn(store, 2);
  // Its erasure takes a snapshot.
  await store.stream('erased', { ifNew: { metadata: { owner: 'billing' }, deletionDeadline: 1_000 } });
  await store.deleteStream('erased');
  await goOn(store, 3);
  await store.close();
}

export async function makeJournalBackup(dir: string, scratch: string): Promise<void> {
  await makeJournals(scratch);
  const store = await open({ dir: scratch, readOnly: true });
  await store.backup(dir);
  await store.close();
}
