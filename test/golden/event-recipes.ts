/** The golden stores of version 6: record headers, stream metadata, conditional appends and batches. */
import assert from 'node:assert/strict';
import { SeededRandom } from '../../src/base/random.ts';
import { open, type OpenOptions, type RecordInput, type Store } from '../../src/index.ts';
import { openIn, SimulatedDisk, SimulatedEnvironment } from '../../src/testing/index.ts';
import { copyOut } from './compressed-recipe.ts';

const DIRECTORY = '/store';
const NEVER = 3_600_000;
const START = 1_700_000_000_000;
const WAL = { slots: 2, slotBytes: 64 * 1024, flushInterval: NEVER } as const;
const CONFLICT = { code: 'ERR_MILLRACE_OFFSET_CONFLICT' };
const METADATA = { owner: 'billing', schema: { version: 2, fields: ['id', null] }, 'kéy\0': '\ud800' };

type EventInput = Extract<RecordInput, { readonly value: unknown }>;

/** Headers that repeat, are null, empty or binary; beside every kind of key and value, and records without any. */
function events(count: number, from = 0): EventInput[] {
  return Array.from({ length: count }, (_, index): EventInput => {
    const number = from + index;
    const record = {
      value: number % 7 === 6 ? null : `event ${number} ${'mill '.repeat(number % 9)}`,
      key: [null, '', `kéy ${number % 2}`][number % 3]!,
      timestamp: START + number,
    };
    if (number % 4 === 0) return { ...record, headers: [['trace', `id ${number}`]] };
    if (number % 4 === 1)
      return {
        ...record,
        headers: [
          ['rétry', null],
          ['bytes', Buffer.of(0, 255)],
          ['rétry', ''],
        ],
      };
    return record;
  });
}

async function opened(
  dir: string,
  options: Partial<OpenOptions>,
  work: (store: Store) => Promise<unknown>,
): Promise<void> {
  const store = await open({ dir, wal: WAL, compaction: false, ...options });
  await work(store).finally(() => store.close());
}

/** A batch over both codecs, with a condition and a consumer offset. */
async function commitBatch(store: Store, from: number): Promise<void> {
  const orders = await store.stream('orders', { metadata: METADATA });
  const plain = await store.stream('plain', { compression: 'none' });
  await store
    .batch()
    .append(orders, events(24, from), { expectedOffset: from })
    .append(plain, events(6, from))
    .storeOffset(orders, 'billing', from + 9)
    .commit();
}

/** Killed with a flushed batch, two in compressed blocks, and a conditional append in a raw one. */
export async function makeKilledBatches(dir: string): Promise<void> {
  const disk = new SimulatedDisk();
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  const store = await openIn(environment, {
    dir: DIRECTORY,
    wal: { ...WAL, compression: 'always' },
    compaction: false,
  });
  await commitBatch(store, 0);
  await store.flush();
  await commitBatch(store, 24);
  const [orders, plain] = [await store.stream('orders'), await store.stream('plain')];
  const large = { value: 'mill '.repeat(2_000), headers: [['size', 'large'] as const], timestamp: START };
  await store.batch().append(orders, [large]).append(plain, events(2)).storeOffset(plain, 'audit', 13).commit();
  const noise = new SeededRandom(6).bytes(2_000);
  await plain.append(noise, { headers: [['compresses', 'no']], expectedOffset: 14, timestamp: START });
  copyOut(disk, DIRECTORY, dir);
  await store.close();
  environment.dispose();
}

/** Merged and key-compacted, so that offsets are sparse. */
export async function makeCompactedHeaders(dir: string): Promise<void> {
  await opened(dir, { compaction: { deleteGrace: 0, interval: NEVER } }, async (store) => {
    const users = await store.stream('users', { cleanup: 'compact' });
    for (let round = 0; round < 3; round += 1) {
      await users.appendMany(
        events(6, 7 * round).map((event, index) => ({ ...event, key: `user ${index + 2 * round}` })),
      );
      await commitBatch(store, 24 * round);
      await store.flush();
    }
    await store.compact({ force: true });
    await store.compact({ force: true });
  });
}

/** Metadata in the snapshot, and set, replaced and cleared in the log. */
export async function makeMetadata(dir: string): Promise<void> {
  await opened(dir, { wal: false }, async (store) => {
    for (const name of ['kept', 'replaced', 'cleared']) await store.stream(name, { metadata: { ...METADATA, name } });
    // Its erasure takes a snapshot.
    await store.stream('erased', { ifNew: { metadata: METADATA, deletionDeadline: 1_000 } });
    await store.deleteStream('erased');
    await (await store.stream('replaced')).configure({ metadata: { owner: 'shipping' }, cleanup: 'compact' });
    await store.stream('cleared', { metadata: null });
    await store.stream('created', { metadata: METADATA });
  });
}

/** One object holds a batch that lost its condition between appends that were taken. */
export async function makeRefusedBatch(dir: string): Promise<void> {
  await opened(dir, { wal: false }, async (store) => {
    await commitBatch(store, 0);
    const [orders, plain] = [await store.stream('orders'), await store.stream('plain')];
    const racing = (from: number): Promise<number[]> =>
      store
        .batch()
        .append(orders, events(3, from), { expectedOffset: 24 })
        .append(plain, events(2, from))
        .storeOffset(plain, 'audit', from % 7)
        .commit();
    await Promise.all([racing(100), assert.rejects(racing(200), CONFLICT), orders.appendMany(events(2, 300))]);
    // A commit without an object.
    await store.batch().storeOffset(orders, 'billing', 25).commit();
  });
}

export async function makeBackup(dir: string, scratch: string): Promise<void> {
  await opened(scratch, {}, async (store) => {
    await commitBatch(store, 0);
    await store.backup(dir);
  });
}
