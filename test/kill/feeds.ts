/** The actors that use feeds, and what a store's feeds must be like after their process was killed. */
import assert from 'node:assert/strict';
import { type Feed, isMillraceError, type Store } from '../../src/index.ts';
import { assertAscending, auditFeeds, type Fed, fedOf, Sightings } from '../support/feed-audit.ts';
import { type Cast, pause } from './actors.ts';
import { readWhole } from './reading.ts';
import { type Report, report } from './reports.ts';
import { markOf, valuesOf } from './values.ts';
import { sharedNames } from './workloads.ts';

/** By feed. The workloads remove no records of the shared streams. */
const PREFIXES = { all: '', shared: 'stream-', passing: 'owned-' } as const;
/** The consumer of the feed `shared`, and the stream where it lists the positions that it has read. */
const RESULTS = 'results';
const RELAY = 'relay-';

export function useFeeds(cast: Cast): Promise<void>[] {
  const all = declare(cast, 'all');
  const loops = [all.then((feed) => follow(cast, feed)), all.then(() => relay(cast)), consume(cast), renew(cast)];
  return loops.map((loop) =>
    loop.catch((error: unknown) => {
      if (!isMillraceError(error, 'ERR_MILLRACE_ABORTED')) throw error;
    }),
  );
}

async function declare({ store, random }: Cast, feed: keyof typeof PREFIXES): Promise<Feed> {
  await pause(random);
  report({ type: 'changing feed', feed, exists: true });
  const handle = await store.feed(feed, { prefix: PREFIXES[feed] });
  report({ type: 'changed feed', feed, exists: true });
  return handle;
}

/** Keeps a declaration under way for most of the time. */
async function renew(cast: Cast): Promise<void> {
  while (!cast.signal.aborted) {
    const { name: feed } = await declare(cast, 'passing');
    await pause(cast.random);
    report({ type: 'changing feed', feed, exists: false });
    await cast.store.deleteFeed(feed);
    report({ type: 'changed feed', feed, exists: false });
  }
}

async function follow({ signal }: Cast, feed: Feed): Promise<void> {
  let last = -1;
  for await (const record of feed.read({ follow: true, signal })) {
    assertAscending([last, record.position], 'positions of a follower');
    last = record.position;
    report({ type: 'followed', feed: feed.name, record: shortened(fedOf(record)) });
  }
}

/** Each append waits for the one before, so their commit order is known. */
async function relay({ store, workload, random, nextName, signal }: Cast): Promise<void> {
  while (!signal.aborted) {
    const [stream, append] = [sharedNames(workload)[random.below(workload.shared)]!, RELAY + nextName()];
    const offset = await (await store.stream(stream)).appendMany(valuesOf(append, 1));
    report({ type: 'appended', stream, append, count: 1, offset });
  }
}

async function consume(cast: Cast): Promise<void> {
  const { store, random, signal } = cast;
  const [feed, results] = [await declare(cast, 'shared'), await store.stream(RESULTS)];
  const read: string[] = [];
  for await (const { position } of feed.read({ from: { reference: RESULTS }, follow: true, signal })) {
    if (read.push(String(position)) < random.below(100)) continue;
    await store.batch().append(results, read.splice(0)).storeOffset(feed, RESULTS, position).commit();
    report({ type: 'consumed', feed: feed.name, position });
  }
}

function shortened(record: Fed): Fed {
  return { ...record, value: record.value.slice(0, 40) };
}

export class FeedExpectation {
  /** Without an entry, a feed may exist or not. */
  readonly #exists = new Map(Object.keys(PREFIXES).map((feed) => [feed, false]));
  readonly #sightings = new Sightings();
  readonly #followed: Fed[] = [];
  #consumed = -1;

  add(told: Extract<Report, { feed: string }>): void {
    if (told.type === 'followed') this.#followed.push(told.record);
    else if (told.type === 'consumed') this.#consumed = told.position;
    else if (told.type === 'changed feed') this.#exists.set(told.feed, told.exists);
    else if (this.#exists.get(told.feed) !== told.exists) this.#exists.delete(told.feed);
  }

  async check(store: Store): Promise<void> {
    const feeds = await auditFeeds(store);
    for (const feed of Object.keys(PREFIXES)) {
      assert.equal(feeds.has(feed), this.#exists.get(feed) ?? feeds.has(feed), `whether feed ${feed} exists`);
      this.#exists.set(feed, feeds.has(feed));
    }
    this.#checkAll(feeds.get('all') ?? []);
    const shared = feeds.get('shared');
    if (shared === undefined) return;
    const stored = (await (await store.feed('shared')).queryOffset(RESULTS)) ?? -1;
    assert.ok(stored >= this.#consumed, `position ${this.#consumed} was stored, and ${stored} is left`);
    assert.deepEqual(
      (await readWhole(await store.stream(RESULTS))).content.map(({ value }) => Number(value)),
      shared.flatMap(({ position }) => (position <= stored ? position : [])),
      'each record was consumed exactly once',
    );
  }

  #checkAll(records: readonly Fed[]): void {
    const followed = this.#followed.splice(0);
    for (const record of [...followed, ...records.map(shortened)]) this.#sightings.add(record);
    const last = followed.at(-1)?.position ?? -1;
    const seen = new Set(followed.map(({ position }) => position));
    for (const { position } of records)
      assert.ok(position > last || seen.has(position), `the follower skipped ${position}`);
    const lasting = (all: readonly Fed[]): number[] =>
      all.flatMap(({ stream, position }) => (stream.startsWith(PREFIXES.shared) && position <= last ? position : []));
    assert.deepEqual(lasting(followed), lasting(records), 'the follower saw only durable records');
    const turns = new Map<string | undefined, number>();
    for (const { value } of records.filter((record) => record.value.startsWith(RELAY))) {
      const [process, turn] = markOf(value).append.split('.');
      assertAscending([turns.get(process) ?? 0, Number(turn)], 'appends that waited for each other');
      turns.set(process, Number(turn));
    }
  }
}
