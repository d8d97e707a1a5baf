/** Reads a whole feed, and the same events from SQLite by rowid. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { SeededRandom } from '../../src/base/random.ts';
import type { Feed, WalOptions } from '../../src/index.ts';
import { openDatabase } from '../peers/adapters/better-sqlite3.ts';
import { inRounds } from '../rounds.ts';
import { type Comparison, type Job, openStore, openStreams, PREFIX, sample, valueOf } from './scenario.ts';

const TABLE = 'CREATE TABLE events (id INTEGER PRIMARY KEY, stream TEXT, sequence INTEGER, time INTEGER, value BLOB)';
const GROUP = 2_000;
/** One slot holds the default number of events. */
const LARGE_WAL: WalOptions = { slots: 2, slotBytes: 256 * 1024 * 1024, flushInterval: 3_600_000 };

/** `targets`: the stream of each event. Returns what reads them all. */
function fillSqlite({ dir, streams }: Job, targets: Uint32Array): () => number {
  const database = openDatabase(dir, TABLE);
  const insert = database.prepare('INSERT INTO events VALUES (?, ?, ?, ?, ?)');
  const next = new Uint32Array(streams);
  database.transaction(() => {
    for (const [id, target] of targets.entries())
      insert.run(id, PREFIX + String(target), next[target]!++, Date.now(), valueOf(id));
  })();
  database.pragma('wal_checkpoint(TRUNCATE)');
  const select = database.prepare('SELECT * FROM events ORDER BY id');
  return () => {
    let count = 0;
    for (const { value } of select.iterate()) check(value, count++);
    return count;
  };
}

/** Looks at one random byte. */
function check(value: Buffer | null, event: number): void {
  if (value?.[30] !== valueOf(event)[30]) assert.fail(`event ${event} has another value`);
}

async function readAll(feed: Feed, events: number): Promise<number> {
  let count = 0;
  for await (const { value } of feed.read()) check(value, count++);
  assert.equal(count, events);
  return count;
}

export async function catchUp(job: Job): Promise<Comparison[]> {
  const bytes = Buffer.from(new SeededRandom(2).bytes(4 * job.events));
  const targets = Uint32Array.from({ length: job.events }, (_, at) => bytes.readUInt32LE(4 * at) % job.streams);
  const readSqlite = fillSqlite(job, targets);
  const comparisons: Comparison[] = [];
  const compare = async (label: string, feed: Feed): Promise<void> => {
    const [measured, baseline] = await inRounds([() => readAll(feed, job.events), readSqlite], job.rounds, sample);
    comparisons.push({ label, measured, baseline });
  };
  for (const state of ['unflushed', 'flushed']) {
    const store = await openStore({ ...job, dir: join(job.dir, state) }, state === 'unflushed' ? LARGE_WAL : {});
    store.pauseCompaction();
    const feed = await store.feed('orders', { prefix: PREFIX });
    const streams = await openStreams(store, job.streams);
    for (let first = 0; first < job.events; first += GROUP) {
      const group = targets.subarray(first, first + GROUP);
      await Promise.all(Array.from(group, (target, at) => streams[target]!.append(valueOf(first + at))));
    }
    if (state === 'flushed') await store.flush();
    await compare(`${state}, segments: ${(await store.objects()).length}`, feed);
    if (state === 'flushed') {
      await store.compact({ force: true });
      await compare(`merged, segments: ${(await store.objects()).length}`, feed);
    }
    await store.close();
  }
  return comparisons;
}
