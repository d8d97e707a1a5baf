/** Everything a store says of itself, as plain data that can be written down and compared. */
import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { ManualClock } from '../../src/base/clock.ts';
import { open, restore, type Store, type StreamRecord } from '../../src/index.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { DIRECTORY, dump, openOver } from '../coordinator/fixture.ts';
import { collect } from '../support/test-store.ts';
import { filesBelow, readBytes } from './fixtures.ts';

/** Publishers cannot be listed: these are the ones that golden stores have. */
const PUBLISHERS = ['sensor-7', 'gateway'];

type PlainRecord = readonly [number, number, string | null, string | null, ...unknown[]];

export interface StreamContent {
  readonly name: string;
  readonly config: unknown;
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly recordCount: number;
  readonly epoch: number;
  /** `[offset, timestamp, key, value]`, then each header; bytes as Latin-1, which keeps every one of them. */
  readonly records: readonly PlainRecord[];
  /** `[reference, offset]` of each consumer. */
  readonly consumers: readonly (readonly [string, number])[];
  /** `[reference, last publishing id]` of each publisher; empty where the store was opened for reading alone. */
  readonly publishers: readonly (readonly [string, number])[];
}

function latin1(bytes: Buffer | null): string | null {
  return bytes === null ? null : bytes.toString('latin1');
}

export function plainRecord({ offset, timestamp, key, value, headers }: StreamRecord): PlainRecord {
  return [offset, timestamp, latin1(key), latin1(value), ...headers.map(([name, bytes]) => [name, latin1(bytes)])];
}

/** Reads all records of all streams, and what is known of consumers and publishers. */
export async function contentOf(store: Store, readOnly = false): Promise<StreamContent[]> {
  const streams: StreamContent[] = [];
  for (const { name, config } of await store.streams()) {
    const stream = await store.stream(name);
    const { firstOffset, nextOffset, records, epoch } = await stream.info();
    const publishers: [string, number][] = [];
    for (const reference of readOnly ? [] : PUBLISHERS) {
      const last = await stream.publisher(reference).lastPublishingId();
      if (last !== undefined) publishers.push([reference, last]);
    }
    const forwards = (await collect(stream.read())).map(plainRecord);
    assert.deepEqual((await collect(stream.read({ reverse: true }))).map(plainRecord).reverse(), forwards);
    streams.push({
      name,
      config,
      firstOffset,
      nextOffset,
      recordCount: records,
      epoch,
      records: forwards,
      consumers: (await stream.offsets()).map(({ reference, offset }) => [reference, offset] as const),
      publishers,
    });
  }
  return streams;
}

/** What the recipe of that name has left in `dir`. A backup is restored next to it. */
export async function contentOfGolden(name: string, dir: string): Promise<unknown> {
  if (name === 'manifest') return contentOfManifest(dir);
  const store = name === 'backup' ? `${dir}-restored` : dir;
  if (store !== dir) await restore(dir, store);
  const streams = await contentOfStore(store);
  await using reader = await open({ dir: store, readOnly: true });
  return [...streams, ...(await contentOfFeeds(reader))];
}

/** Everything expected is there. What a later millrace says beyond that is its own affair. */
export function assertIncludes(found: unknown, expected: unknown, path: string): void {
  assertPlainIncludes(JSON.parse(JSON.stringify(found)), expected, path);
}

function assertPlainIncludes(found: unknown, expected: unknown, path: string): void {
  if (typeof expected !== 'object' || expected === null) {
    assert.equal(found, expected, path);
    return;
  }
  assert.ok(typeof found === 'object' && found !== null, path);
  if (Array.isArray(expected)) assert.equal((found as unknown[]).length, expected.length, `${path}: length`);
  for (const [key, value] of Object.entries(expected)) {
    assertPlainIncludes((found as Record<string, unknown>)[key], value, `${path}.${key}`);
  }
}

/** Each record is given as its position, stream, offset and value. */
export async function contentOfFeeds(store: Store): Promise<unknown[]> {
  const feeds: unknown[] = [];
  for (const { name, prefix } of await store.feeds()) {
    const feed = await store.feed(name);
    const records = (await collect(feed.read())).map(({ position, stream, offset, value }) =>
      [position, stream, offset, latin1(value)].join(' '),
    );
    feeds.push({ feed: name, prefix, records, consumers: await feed.offsets() });
  }
  return feeds;
}

/** Opens a store, whatever it is, for writing, and reads all of it. Every check that the engine has must pass. */
export async function contentOfStore(dir: string): Promise<StreamContent[]> {
  const wal = filesBelow(dir).some((name) => name.startsWith('wal/'));
  const store = await open({ dir, compaction: false, ...(wal ? {} : { wal: false }) });
  try {
    const content = await contentOf(store);
    assert.deepEqual((await store.verify()).problems, []);
    return content;
  } finally {
    await store.close();
  }
}

/** Opens a manifest without a store around it, and asks it everything. */
async function contentOfManifest(dir: string): Promise<unknown> {
  const fileSystem = new SimulatedDisk({ directories: [dirname(DIRECTORY)] });
  for (const name of filesBelow(join(dir, 'manifest'))) {
    fileSystem.put(join(DIRECTORY, name), readBytes(join(dir, 'manifest', name)));
  }
  const coordinator = await openOver(fileSystem, { clock: new ManualClock(1) });
  const content = await dump(coordinator);
  await coordinator.close();
  return content;
}
