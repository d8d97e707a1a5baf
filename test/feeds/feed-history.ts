/** The feeds of a random history. Every value ends with a serial number, and those ascend in the order of the calls. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import type { Feed, Store } from '../../src/index.ts';
import { anyShare } from '../support/any-share.ts';
import { assertAscending, auditFeeds, type Fed, fedOf, Sightings } from '../support/feed-audit.ts';
import { coded, collect, numbered } from '../support/test-store.ts';

/** Compacted by key, so the plain lists leave it out. */
export const KEYED = 'a-keyed';
const CONSUMER = 'totals';

export type FeedStep =
  /** Without `wait`, it overlaps the next step. */
  | { readonly does: 'declare'; readonly feed: string; readonly prefix: string; readonly wait: boolean }
  | { readonly does: 'deleteFeed'; readonly feed: string }
  /** Stores a position in a batch with a keyed record, beside a publisher. */
  | { readonly does: 'consume'; readonly feed: string; readonly share: number; readonly isRefused: boolean };

const feed = fc.constantFrom('one', 'two', 'three');
const prefix = fc.constantFrom('', '', 'a', 'a-', 'b');
export const feedStep: fc.Arbitrary<FeedStep> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ does: fc.constant('declare' as const), feed, prefix, wait: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ does: fc.constant('deleteFeed' as const), feed }) },
  {
    weight: 3,
    arbitrary: fc.record({ does: fc.constant('consume' as const), feed, share: anyShare(), isRefused: fc.boolean() }),
  },
);

interface ModelFeed {
  readonly prefix: string;
  readonly sightings: Sightings;
  /** Serial numbers from when its declaration was called, and from when that ended. */
  readonly called: number;
  declared: number;
  records: readonly Fed[];
  stored?: number;
  follower?: Follower | undefined;
}

const serialOf = ({ value }: Fed): number => Number(value.slice(value.lastIndexOf('x') + 1));

export class FeedHistory {
  readonly #feeds = new Map<string, ModelFeed>();
  readonly #diskless: boolean;
  readonly #nextSerial: () => number;
  /** Serial numbers from when no call was under way. */
  readonly #rests: number[] = [];
  readonly #batches: (readonly string[])[] = [];
  #declaring: Promise<unknown> | undefined;

  constructor(diskless: boolean, nextSerial: () => number) {
    this.#diskless = diskless;
    this.#nextSerial = nextSerial;
  }

  async take(store: Store, step: FeedStep): Promise<void> {
    await this.check(store);
    const known = this.#feeds.get(step.feed);
    if (step.does === 'consume') return this.#consume(store, step, known);
    await known?.follower?.stop();
    assert.equal(await store.deleteFeed(step.feed), this.#feeds.delete(step.feed));
    if (step.does === 'deleteFeed') return;
    const { prefix } = step;
    const model = { prefix, sightings: new Sightings(), called: this.#nextSerial(), declared: Infinity, records: [] };
    this.#feeds.set(step.feed, model);
    this.#declaring = store.feed(step.feed, { prefix }).then(() => (model.declared = this.#nextSerial()));
    if (step.wait) await this.check(store);
  }

  /** The values of an atomic batch. */
  batched(values: readonly string[]): void {
    this.#batches.push(values);
  }

  /** Before the store closes. */
  async stop(): Promise<void> {
    await this.#declaring;
    for (const model of this.#feeds.values()) {
      await model.follower?.stop();
      model.follower = undefined;
    }
  }

  async check(store: Store): Promise<void> {
    if (this.#declaring === undefined) return;
    await this.#declaring;
    this.#rests.push(this.#nextSerial());
    const found = await auditFeeds(store);
    assert.deepEqual([...found.keys()], [...this.#feeds.keys()].sort());
    for (const [name, model] of this.#feeds) {
      const { prefix, sightings, stored } = model;
      const feed = await store.feed(name, { prefix });
      const records = (model.records = found.get(name)!);
      for (const record of records) sightings.add(record);
      this.#checkOrder(model);
      await (model.follower ??= new Follower(feed, sightings)).expect(records);
      assert.equal(await feed.queryOffset(CONSUMER), stored);
      const next = await collect(feed.read({ from: { reference: CONSUMER }, limit: 3 }));
      assert.deepEqual(next.map(fedOf), records.filter(({ position }) => position > (stored ?? -1)).slice(0, 3));
    }
  }

  #checkOrder({ records, called, declared }: ModelFeed): void {
    // Records from during the declaration may count as older or as newer.
    const serials = records.map(serialOf).filter((serial) => serial < called || serial > declared);
    const steps = serials.map((serial) => (serial < called ? 0 : this.#rests.findIndex((rest) => rest > serial) + 1));
    assert.deepEqual(
      steps,
      [...steps].sort((a, b) => a - b),
      'an append follows those that were acknowledged before',
    );
    const newer = records.filter((record) => serialOf(record) > declared);
    if (!this.#diskless) assertAscending(newer.map(serialOf), 'calls');
    for (const values of this.#batches) {
      const places = newer.flatMap(({ value }, at) => (values.includes(value) ? at : []));
      assert.ok(
        places.every((place, at) => place === places[0]! + at),
        'the records of a batch are next to each other',
      );
    }
  }

  async #consume(store: Store, step: Extract<FeedStep, { does: 'consume' }>, model?: ModelFeed): Promise<void> {
    const stream = await store.stream(KEYED, { cleanup: 'compact' });
    const publisher = stream.publisher('publisher');
    const values = numbered(4, '', this.#nextSerial());
    await Promise.all(values.map((value, at) => publisher.append(Number(value), value, { key: String(at % 3) })));
    await publisher.append(Number(values[3]), 'a duplicate');
    const record = model?.records[Math.floor(step.share * (model.records.length - 1))];
    if (model === undefined || record === undefined) return;
    const committed = store
      .batch()
      .storeOffset(await store.feed(step.feed), CONSUMER, record.position)
      .append(stream, [{ key: '1', value: String(this.#nextSerial()) }], step.isRefused ? { expectedOffset: 0 } : {})
      .commit();
    if (step.isRefused) return assert.rejects(committed, coded('ERR_MILLRACE_OFFSET_CONFLICT'));
    await committed;
    model.stored = record.position;
  }
}

class Follower {
  readonly #abort = new AbortController();
  readonly #positions: number[] = [];
  readonly #ended: Promise<void>;
  #wake: (() => void) | undefined;

  constructor(feed: Feed, sightings: Sightings) {
    this.#ended = (async () => {
      for await (const record of feed.read({ follow: true, signal: this.#abort.signal })) {
        sightings.add(fedOf(record));
        this.#positions.push(record.position);
        this.#wake?.();
      }
    })();
    this.#ended.catch(() => undefined);
  }

  async expect(records: readonly Fed[]): Promise<void> {
    const positions = this.#positions;
    while ((positions.at(-1) ?? -1) < (records.at(-1)?.position ?? -1))
      await Promise.race([this.#ended, new Promise<void>((wake) => (this.#wake = wake))]);
    assertAscending(positions, 'positions of a follower');
    for (const { position } of records) assert.ok(positions.includes(position), `a follower has skipped ${position}`);
  }

  stop(): Promise<void> {
    this.#abort.abort();
    return assert.rejects(this.#ended, coded('ERR_MILLRACE_ABORTED'));
  }
}
