/** Compares searches with plain reads, `JSON.parse` and a sort, while the streams change in every way that they can. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { OpenOptions, Store, Stream } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import type { SearchOptions, SearchRecord } from '../../src/search/search-options.ts';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { SINGLE_THREAD } from '../support/single-thread.ts';
import { steered } from '../support/steered-object-store.ts';
import { codecsByStream } from '../support/stored-codecs.ts';
import { StoreFolder } from '../support/test-store.ts';
import { byPosition, searchWith, T0 } from './searches.ts';

const KINDS = ['a WAL', 'no WAL', 'a bucket', 'a reader', 'a shared coordinator'] as const;
const NAMES = ['log.a', 'log.b', 'log.\u{1F600}', 'log.\uFFFD', 'log.keyed', 'other'];
const ROUNDS = shortOrLong(8, 120);

type Kind = (typeof KINDS)[number];

class World {
  readonly random: SeededRandom;
  readonly kind: Kind;
  readonly writer: Store;
  /** The store that is searched. */
  readonly reader: Store;
  /** Each record that was ever appended, by its unique `id`. */
  readonly appended = new Map<number, { timestamp: number; value: string }>();
  now = T0;

  constructor(random: SeededRandom, kind: Kind, writer: Store, reader: Store) {
    this.random = random;
    this.kind = kind;
    this.writer = writer;
    this.reader = reader;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]!;
  }

  stream(name: string = this.pick(NAMES)): Promise<Stream> {
    return this.writer.stream(name, name === 'log.keyed' ? { ifNew: { cleanup: 'compact' } } : {});
  }

  async append(name?: string): Promise<void> {
    const { random } = this;
    const stream = await this.stream(name);
    const timeOf = this.pick([
      () => (this.now += random.below(3)),
      () => (this.now += random.below(3)),
      () => (this.now += 1) - random.below(40),
      () => this.now,
      () => T0 + random.below(this.now - T0 + 1),
    ]);
    const records = Array.from({ length: this.pick([1, 5, 40, 350]) }, () => {
      const id = this.appended.size;
      const text = Buffer.from(random.bytes(this.pick([2, 200, 900]))).toString('hex');
      const value = JSON.stringify({ id, level: this.pick([30, 30, 30, 50]), user: `u${random.below(40)}`, text });
      const timestamp = timeOf();
      this.appended.set(id, { timestamp, value });
      const headers = id % 7 === 0 ? { id: String(id) } : {};
      const hasKey = stream.name === 'log.keyed' || id % 3 === 0;
      return { value, timestamp, headers, key: hasKey ? `k${random.below(300)}` : null };
    });
    await stream.appendMany(records);
  }

  async change(): Promise<void> {
    const { writer, random } = this;
    const stream = await this.stream();
    const { firstOffset, nextOffset } = await stream.info();
    const part = random.below(Math.ceil((nextOffset - firstOffset) / 2) + 1);
    const compact = () => writer.flush().then(() => writer.compact({ force: true }));
    const canTruncate = !['no WAL', 'a shared coordinator'].includes(this.kind) && stream.name !== 'log.keyed';
    const truncate = () => stream.truncate({ after: nextOffset - part - 1 }).then(() => this.append(stream.name));
    await this.pick<() => Promise<unknown>>([
      () => this.append(),
      () => this.append(),
      () => writer.flush(),
      compact,
      compact,
      () => stream.trim(firstOffset + part),
      () => (canTruncate ? truncate() : this.append()),
      () => (random.below(3) === 0 ? writer.deleteStream(stream.name) : this.append()),
    ])();
  }

  /** All records, as plain reads of the writer give them. The searched store shows them from then on. */
  async snapshot(): Promise<SearchRecord[]> {
    const records: SearchRecord[] = [];
    for (const { name } of await this.writer.streams()) {
      for await (const record of (await this.stream(name)).read()) records.push({ stream: name, ...record });
    }
    await (await this.anchor()).readParts().context.coordinator.refresh();
    return records.sort(byPosition);
  }

  async anchor(): Promise<Stream> {
    return (await this.reader.findStream('anchor'))!;
  }

  query(records: readonly SearchRecord[]): SearchOptions {
    const { random } = this;
    const time = () => T0 + random.below(this.now - T0 + 2);
    const sometimes = <Value>(value: () => Value) => (random.below(3) === 0 ? value() : undefined);
    const someRecord = () => this.pick(records);
    return {
      prefix: this.pick(['', 'log.', 'log.', 'log.', 'log.k']),
      reverse: random.below(2) === 0,
      ...sometimes(() => ({ since: time() })),
      ...sometimes(() => ({ until: time() })),
      limit: sometimes(() => this.pick([1, 7, 100, 20_000])),
      after: sometimes(() => this.pick([someRecord(), { ...someRecord(), stream: 'log.aa' }])),
      ...this.pick([{}, {}, { where: { level: 50 } }, { where: { user: 'u7' } }, { key: 'k5' }, { contains: 'u1' }]),
    };
  }
}

async function worldOf(t: TestContext, kind: Kind): Promise<World> {
  const folder = new StoreFolder(t, SINGLE_THREAD);
  const wal = { slots: 2, slotBytes: MIB, flushInterval: 3_600_000 };
  const diskless = { interval: 1 };
  const options: Partial<OpenOptions> = {
    'a WAL': { wal },
    'no WAL': { wal: false as const, diskless },
    'a bucket': { wal, objects: steered(`${folder.parent}/objects`), cacheBytes: 0 },
    'a reader': { wal },
    'a shared coordinator': { ...(await sharedStores()).options, diskless, objects: `${folder.parent}/objects` },
  }[kind];
  // Without a grace period, a merge deletes the objects that a search has looked up.
  const writer = await folder.open({ ...options, compaction: { deleteGrace: 0 } });
  writer.pauseCompaction();
  await writer.stream('anchor');
  await writer.feed('all', { prefix: '' });
  const reader = kind === 'a reader' ? await folder.open({ readOnly: true }) : writer;
  t.diagnostic(`seed ${SEED}`);
  const world = new World(new SeededRandom(SEED + KINDS.indexOf(kind)), kind, writer, reader);
  for (const name of [...NAMES, ...NAMES]) await world.append(name);
  if (kind === 'a WAL') {
    await writer.flush();
    await writer.compact({ force: true });
    assert.match(JSON.stringify(await codecsByStream(writer, folder.dir)), /pack|zstd/);
  }
  return world;
}

/** The answer without its limit. */
function matching(records: readonly SearchRecord[], options: SearchOptions): SearchRecord[] {
  const { prefix = '', since = -Infinity, until = Infinity, reverse, after, where = {}, key, contains = '' } = options;
  const found = records.filter((record) => {
    const fields = JSON.parse(String(record.value)) as Record<string, unknown>;
    if (!record.stream.startsWith(prefix) || record.timestamp < +since || record.timestamp >= +until) return false;
    if (after !== undefined && byPosition(record, after) * (reverse ? -1 : 1) <= 0) return false;
    if (key !== undefined && String(record.key) !== key) return false;
    if (!String(record.value).includes(String(contains))) return false;
    return Object.entries(where).every(([name, value]) => fields[name] === value);
  });
  return reverse ? found.reverse() : found;
}

function idOf({ value }: SearchRecord): number {
  return (JSON.parse(String(value)) as { id: number }).id;
}

async function checkAtRest(world: World, records: readonly SearchRecord[]): Promise<number> {
  const options = world.query(records);
  const message = JSON.stringify(options);
  const all = matching(records, options);
  const expected = all.slice(0, options.limit);
  const source = { budgetBytes: world.pick([Infinity, 256 * KIB]) };
  const anchor = await world.anchor();
  const found = await Array.fromAsync(searchWith(anchor, source, options));
  assert.deepEqual(found.map(idOf), expected.map(idOf), message);
  assert.deepEqual(found.slice(0, 50), expected.slice(0, 50), message);
  assert.equal(await world.reader.search(options).count(), expected.length, message);
  const unlimited = { ...options, limit: undefined };
  const unordered = await Array.fromAsync(world.reader.search({ ...unlimited, ordered: false }), idOf);
  assert.deepEqual(new Set(unordered), new Set(all.map(idOf)), message);
  assert.equal(unordered.length, all.length, message);
  const paged: number[] = [];
  const page = { limit: world.pick([undefined, 1 + (all.length >> 2)]), maxScanBytes: world.pick([0, 500 * KIB]) };
  for (let { after } = options, isComplete = false; !isComplete;) {
    const search = world.reader.search({ ...options, ...page, after });
    paged.push(...(await Array.fromAsync(search, idOf)));
    isComplete = search.isComplete;
    assert.ok(isComplete || JSON.stringify(search.position) !== JSON.stringify(after), message);
    after = search.position;
  }
  assert.deepEqual(paged, all.map(idOf), message);
  return expected.length;
}

/** Each page is a search of its own, which may see what has changed since the previous one. */
async function* inPages(store: Store, options: SearchOptions): AsyncGenerator<SearchRecord> {
  for (let { after } = options, isComplete = false; !isComplete;) {
    const search = store.search({ ...options, after });
    yield* search;
    isComplete = search.isComplete;
    after = search.position;
  }
}

async function checkDuringChanges(world: World, before: readonly SearchRecord[]): Promise<void> {
  const way = world.pick([{}, {}, { limit: undefined, ordered: false }, { limit: undefined, maxScanBytes: 0 }]);
  const options: SearchOptions = { ...world.query(before), since: T0 - 100, key: undefined, ...way };
  const message = JSON.stringify(options);
  const wanted = matching(before, options);
  const every = Math.ceil(Math.min(wanted.length, options.limit ?? Infinity) / 3);
  const search =
    options.maxScanBytes === undefined
      ? searchWith(await world.anchor(), { budgetBytes: world.pick([Infinity, 256 * KIB]) }, options)
      : inPages(world.reader, { ...options, limit: 1 + (wanted.length >> 2) });
  const { coordinator } = (await world.anchor()).readParts().context;
  const change = () => world.change().then(() => coordinator.refresh());
  const found: SearchRecord[] = [];
  // This change runs beside the search. The later ones come between two of its records.
  let changing = change();
  for await (const record of search) {
    if (found.push(record) % every === 1 && found.length <= wanted.length) await (changing = changing.then(change));
  }
  await changing;
  const remaining = new Set((await world.snapshot()).map(idOf));
  const sign = options.reverse ? -1 : 1;
  for (const [at, record] of found.entries()) {
    assert.deepEqual({ timestamp: record.timestamp, value: String(record.value) }, world.appended.get(idOf(record)));
    assert.ok(at === 0 || options.ordered === false || sign * byPosition(found[at - 1]!, record) < 0, message);
  }
  assert.equal(matching(found, options).length, found.length, message);
  const ids = new Set(found.map(idOf));
  const isDue = (record: SearchRecord) =>
    found.length !== options.limit || sign * byPosition(record, found.at(-1)!) < 0;
  const missed = wanted.filter((record) => remaining.has(idOf(record)) && isDue(record) && !ids.has(idOf(record)));
  assert.deepEqual(missed.map(idOf), [], message);
  assert.equal(ids.size, found.length, message);
}

for (const kind of KINDS) {
  test(`searches of a store with ${kind} agree with plain reads and a sort, also while it changes`, async (t) => {
    const world = await worldOf(t, kind);
    let matches = 0;
    for (let round = 0; round < ROUNDS; round += 1) {
      await world.change();
      const records = await world.snapshot();
      matches += await checkAtRest(world, records);
      await checkDuringChanges(world, records);
    }
    assert.ok(matches > 100, `${matches} matches`);
  });
}
