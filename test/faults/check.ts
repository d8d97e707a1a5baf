/** Holds a store against the oracle: all that was acknowledged is there, and nothing that nobody asked for. */
import assert from 'node:assert/strict';
import type { Store, Stream } from '../../src/index.ts';
import type { StreamConfig } from '../../src/record/stream-config.ts';
import { ACCOUNTS, audit, type Book, checkFates, consumersOf, isLedger, lineOf } from '../support/ledger.ts';
import {
  type Change,
  type Deed,
  type Found,
  type FoundStream,
  type ModelRecord,
  type Oracle,
  StreamHistory,
} from './oracle.ts';
import { KEYED, PUBLISHED } from './steps.ts';

export const PUBLISHER = 'publisher';
export const CONSUMERS: readonly string[] = ['billing', 'audit'];

/** What an earlier opening of the same disk showed: by stream, the changes that must still be there. */
export type Minimum = ReadonlyMap<string, FoundStream>;

/** All that a store shows of a stream. */
export interface SeenStream {
  readonly content: ReadonlyMap<number, ModelRecord>;
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly durableOffset: number;
  readonly count: number;
  readonly config: StreamConfig;
  /** By consumer. */
  readonly offsets: ReadonlyMap<string, number>;
  readonly publishingId: number | undefined;
}

export type SeenStore = ReadonlyMap<string, SeenStream>;

/** Throws an assertion error that says what is wrong. */
export async function checkStore(store: Store, oracle: Oracle, moment: number, minimum?: Minimum): Promise<Found> {
  return checkSeen(await lookAt(store), oracle, moment, minimum);
}

/** Reads everything. `keep` may put an equal text in the place of one, for less memory. */
export async function lookAt(store: Store, keep = (text: string): string => text): Promise<SeenStore> {
  const seen = new Map<string, SeenStream>();
  for (const { name } of await store.streams()) {
    const stream = await store.stream(name);
    const { firstOffset, nextOffset, durableOffset, records: count } = await stream.info();
    const content = await contentOf(stream, keep);
    const offsets = new Map<string, number>();
    for (const consumer of isLedger(name) ? consumersOf(name) : CONSUMERS) {
      const offset = await stream.queryOffset(consumer);
      if (offset !== undefined) offsets.set(consumer, offset);
    }
    const publishingId = name === PUBLISHED ? await stream.publisher(PUBLISHER).lastPublishingId() : undefined;
    const { config } = stream;
    seen.set(name, { content, firstOffset, nextOffset, durableOffset, count, config, offsets, publishingId });
  }
  return seen;
}

/** As `checkStore`, of what was read before. */
export function checkSeen(seen: SeenStore, oracle: Oracle, moment: number, minimum?: Minimum): Found {
  const expected = oracle.streamsAt(moment);
  for (const name of seen.keys()) {
    assert.ok(expected.has(name) || isLedger(name), `${name} is there, and nobody made it or it was deleted`);
  }
  const found = checkLedger(seen, oracle, moment, minimum);
  for (const [name, { history, certain }] of expected) {
    const stream = seen.get(name);
    if (stream !== undefined) found.set(name, checkStream(stream, history, moment, minimum?.get(name)));
    else assert.ok(!certain && !minimum?.has(name), `${name} was acknowledged and is gone`);
  }
  return found;
}

function checkLedger(seen: SeenStore, oracle: Oracle, moment: number, minimum?: Minimum): Map<string, FoundStream> {
  const found = new Map<string, FoundStream>();
  const books = new Map<string, Book>();
  for (const [name, { content, firstOffset, nextOffset, config, offsets }] of seen) {
    if (!isLedger(name)) continue;
    const records = [...content.values()];
    assert.equal(records.length, nextOffset, `${name}: as many records as offsets`);
    found.set(name, { records, changes: nextOffset, firstOffset, config, offsets, publishingId: undefined });
    books.set(name, { lines: records.map(({ value }) => value ?? ''), offsets });
  }
  checkFates(audit(books), oracle.fatesAt(moment));
  for (const name of ACCOUNTS) {
    const served = minimum?.get(name)?.records ?? [];
    assert.deepEqual(found.get(name)?.records.slice(0, served.length) ?? [], served, `${name}: what was served stays`);
  }
  return found;
}

/** Of a store that may have stopped: all that was acknowledged can be read. */
export async function checkReads(store: Store, oracle: Oracle, moment: number): Promise<void> {
  for (const [name, { history, certain }] of oracle.streamsAt(moment)) {
    if (!certain) continue;
    const stream = await store.stream(name);
    const { firstOffset } = await stream.info();
    const content = await contentOf(stream);
    const { changes, certain: acknowledged } = history.changesAt(moment);
    const versions = history.versions(changes);
    const records = history.after(changes.slice(0, acknowledged));
    for (let offset = firstOffset; offset < records.length; offset += 1) {
      const found = content.get(offset);
      // What is not acknowledged may have truncated it, or key compaction replaced it.
      const isTruncated = versions.some((version) => version[offset] !== records[offset]);
      if (found === undefined && (isTruncated || name === KEYED)) continue;
      const known = versions.some((version) => version[offset]?.value === found?.value);
      assert.ok(found !== undefined && known, `${name}: ${offset} was acknowledged and cannot be read`);
    }
  }
}

function checkStream(
  stream: SeenStream,
  history: StreamHistory,
  moment: number,
  minimum: FoundStream | undefined,
): FoundStream {
  const { name } = history;
  const { content, firstOffset, nextOffset, durableOffset, count } = stream;
  assert.equal(durableOffset, nextOffset, `${name}: all that is there is durable`);
  assert.equal(count, content.size, `${name}: counts its records`);
  checkFirstOffset(history, moment, firstOffset);
  const { changes, certain } = history.changesAt(moment);
  const least = Math.max(certain, minimum?.changes ?? 0);
  const kept = matching(history, changes, least, stream);
  const { values: configs } = StreamHistory.possible(history.configs, moment);
  const config = JSON.stringify(stream.config);
  assert.ok(
    configs.some((wanted) => JSON.stringify(wanted) === config),
    `${name}: has the config ${config}`,
  );
  const records = history.after(changes.slice(0, kept));
  checkConsumers(stream, history, moment);
  const { offsets, publishingId } = stream;
  if (name === PUBLISHED) checkPublisher(stream, history, changes.slice(0, kept));
  return { records, changes: kept, firstOffset, config: stream.config, offsets, publishingId };
}

/** What a reader sees of a stream, by offset. Entries of accounts are checked, and lose their padding. */
export async function contentOf(
  stream: Stream,
  keep = (text: string): string => text,
): Promise<Map<number, ModelRecord>> {
  const content = new Map<number, ModelRecord>();
  const isAccount = ACCOUNTS.includes(stream.name);
  let last = -1;
  for await (const batch of stream.readBatches()) {
    for (let index = 0; index < batch.length; index += 1) {
      const record = batch.record(index);
      const { offset, key, value } = record;
      assert.ok(offset > last, `${stream.name}: offset ${offset} comes after ${last}`);
      last = offset;
      content.set(offset, {
        key: key === null ? null : keep(key.toString()),
        value: value === null ? null : keep(isAccount ? lineOf(record) : value.toString()),
      });
    }
  }
  return content;
}

function checkFirstOffset(history: StreamHistory, moment: number, firstOffset: number): void {
  const { trims, configs, name } = history;
  const started = trims.filter(({ startedAt, refusedAt }) => startedAt < moment && refusedAt >= moment);
  const least = started.reduce((most, { content, ackedAt }) => (ackedAt < moment ? Math.max(most, content) : most), 0);
  const most = started.reduce((highest, { content }) => Math.max(highest, content), 0);
  const retains = configs.some(
    ({ content, startedAt }) => startedAt < moment && content.retention.maxBytes !== undefined,
  );
  assert.ok(firstOffset >= least, `${name}: starts at ${firstOffset}, and was trimmed to ${least}`);
  assert.ok(retains || firstOffset <= most, `${name}: starts at ${firstOffset}, and nobody trimmed it beyond ${most}`);
}

/** How many of the changes are there: at least `least`, and each whole or not at all. */
function matching(history: StreamHistory, changes: readonly Deed<Change>[], least: number, seen: SeenStream): number {
  const problems: string[] = [];
  // Where several explain what is there, the most do: those of them that change nothing are there too.
  for (let count = changes.length; count >= least; count -= 1) {
    const problem = difference(history, changes.slice(0, count), seen);
    if (problem === undefined) return count;
    problems.push(`with ${count} of ${changes.length}: ${problem}`);
  }
  assert.fail(`${history.name}: ${least} changes were acknowledged, and ${problems.at(-1) ?? 'none was asked for'}`);
}

function difference(
  history: StreamHistory,
  changes: readonly Deed<Change>[],
  { content, firstOffset, nextOffset }: SeenStream,
): string | undefined {
  const records = history.after(changes);
  if (records.length !== nextOffset) return `it ends at ${nextOffset} instead of ${records.length}`;
  const latest = new Map<string, number>();
  records.forEach(({ key }, offset) => key !== null && latest.set(key, offset));
  for (const [offset, found] of content) {
    const wanted = records[offset];
    if (wanted === undefined || wanted.key !== found.key || wanted.value !== found.value) {
      return `${offset} is ${shown(found)} instead of ${shown(wanted)}`;
    }
  }
  for (let offset = firstOffset; offset < nextOffset; offset += 1) {
    if (content.has(offset)) continue;
    const key = records[offset]?.key ?? null;
    const replaced = history.name === KEYED && key !== null && latest.get(key) !== offset;
    if (!replaced) return `${offset} is missing`;
  }
  return undefined;
}

function shown(record: ModelRecord | undefined): string {
  return record === undefined ? 'nothing' : `${record.key ?? ''}=${record.value?.slice(0, 20) ?? 'null'}`;
}

function checkConsumers({ offsets }: SeenStream, history: StreamHistory, moment: number): void {
  const { name } = history;
  const truncatedAt = history.changes.flatMap(({ content, startedAt }) =>
    content.type === 'truncate' && startedAt < moment ? [content.nextOffset - 1] : [],
  );
  for (const reference of CONSUMERS) {
    const { values, sure } = StreamHistory.possible(history.offsets.get(reference) ?? [], moment);
    const offset = offsets.get(reference);
    if (offset === undefined) {
      // A truncation of all records leaves no offset to store.
      assert.ok(!sure || truncatedAt.includes(-1), `${name}: ${reference} is gone, ${values.join(' or ')} was stored`);
      continue;
    }
    const known = values.includes(offset) || truncatedAt.includes(offset);
    assert.ok(known, `${name}: ${reference} is at ${offset}, ${values.join(' or ')} was stored`);
  }
}

/** The last id is that of the last record that is there, so that no id is taken for a duplicate without its record. */
function checkPublisher({ publishingId }: SeenStream, history: StreamHistory, changes: readonly Deed<Change>[]): void {
  const ids = changes.flatMap(({ content }) =>
    content.type === 'append' && content.publishingId !== undefined ? [content.publishingId] : [],
  );
  const last = ids.at(-1) ?? (history.publishedBefore > 0 ? history.publishedBefore - 1 : undefined);
  assert.equal(publishingId, last, `${history.name}: the last publishing id`);
}
