/** What the tests of searches share. */
import type { TestContext } from 'node:test';
import type { Store, Stream } from '../../src/index.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import type { SearchPosition } from '../../src/search/position.ts';
import { type Search, SearchIterator, type SearchSource } from '../../src/search/search.ts';
import type { SearchOptions } from '../../src/search/search-options.ts';
import { STORES } from '../../src/store/store.ts';

export const T0 = Date.UTC(2026, 0, 1);

/** A search of the stream's store, with a memory budget or a place for its files of the test's choice. */
export function searchWith(stream: Stream, source: Partial<SearchSource>, options: SearchOptions = {}): Search {
  const { context } = stream.readParts();
  const { spillPlace } = STORES.get(context)![2];
  const load = () => import('../../src/search/sweep.ts');
  return new SearchIterator({ context, spillPlace, budgetBytes: Infinity, load, ...source }, options);
}

export function byPosition(left: SearchPosition, right: SearchPosition): number {
  if (left.timestamp !== right.timestamp) return left.timestamp - right.timestamp;
  return left.stream === right.stream ? left.offset - right.offset : left.stream < right.stream ? -1 : 1;
}

export function placeOf({ stream, offset }: SearchPosition): string {
  return `${stream}:${offset}`;
}

export async function placesOf(records: AsyncIterable<SearchPosition>): Promise<string[]> {
  return Array.fromAsync(records, placeOf);
}

/** Appends `count` records to each of the streams `s0`, `s1`, ..., and returns their positions in order. */
export async function fill(
  store: Store,
  streams: number,
  count: number,
  recordOf: (stream: number, index: number) => { timestamp: number; value: string },
): Promise<SearchPosition[]> {
  const positions: SearchPosition[] = [];
  const append = async (number: number): Promise<void> => {
    const stream = await store.stream(`s${number}`);
    const records = Array.from({ length: count }, (_, index) => recordOf(number, index));
    const first = (await stream.info()).nextOffset;
    await stream.appendMany(records);
    for (const [index, { timestamp }] of records.entries())
      positions.push({ timestamp, stream: stream.name, offset: first + index });
  };
  for (let from = 0; from < streams; from += 1_000)
    await Promise.all(Array.from({ length: Math.min(1_000, streams - from) }, (_, at) => append(from + at)));
  return positions.sort(byPosition);
}

export interface Work {
  /** Chunks and parts of the memtable that were decoded, and their records. */
  chunks: number;
  records: number;
  /** Of objects in directories. */
  readBytes: number;
}

/** Counts from now until the end of the test. */
export function countWork(t: TestContext): Work {
  const work = { chunks: 0, records: 0, readBytes: 0 };
  const decode = RecordBatch.decode.bind(RecordBatch);
  const objects = DirectoryObjectStore.prototype;
  const { read, readNow } = Object.getOwnPropertyDescriptors(objects);
  RecordBatch.decode = (...given) => {
    const batch = decode(...given);
    if (given[0].length > 0) work.chunks += 1;
    work.records += batch.length;
    return batch;
  };
  objects.read = function (...given) {
    work.readBytes += given[2];
    return read.value!.apply(this, given);
  };
  objects.readNow = function (...given) {
    const isRead = readNow.value!.apply(this, given);
    if (isRead) work.readBytes += given[2].length;
    return isRead;
  };
  t.after(() => {
    RecordBatch.decode = decode;
    Object.defineProperties(objects, { read, readNow });
  });
  return work;
}

/** Returns what `action` has added to `work`. */
export async function workOf(work: Work, action: () => Promise<unknown>): Promise<Work> {
  Object.assign(work, { chunks: 0, records: 0, readBytes: 0 });
  await action();
  return { ...work };
}
