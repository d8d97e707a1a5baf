/** Whatever has happened to a stream, every kind of read returns what a list of its records would. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { BatchReadOptions, Feed, Store, Stream } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { shortOrLong } from '../support/length.ts';
import { SINGLE_THREAD } from '../support/single-thread.ts';
import { steered } from '../support/steered-object-store.ts';
import { collect, StoreFolder } from '../support/test-store.ts';

const WAL = { slots: 2, slotBytes: 4 * MIB, flushInterval: 3_600_000 };

interface Row {
  readonly offset: number;
  readonly timestamp: number;
  /** Unique, and the beginning of the value. */
  readonly label: string;
}

function labelOf({ value }: { readonly value: Buffer | null }): string {
  return value!.toString('latin1', 0, 8);
}

class History {
  readonly #store: Store;
  readonly #stream: Stream;
  readonly #random: SeededRandom;
  #rows: Row[] = [];
  #firstOffset = 0;
  #appended = 0;

  constructor(store: Store, stream: Stream, seed: number) {
    this.#store = store;
    this.#stream = stream;
    this.#random = new SeededRandom(seed);
  }

  /** Runs come out on both sides of either threshold. Some records are late. */
  async change(): Promise<void> {
    const random = this.#random;
    const kind = random.below(10);
    const removed = random.below(1 + Math.floor(this.#rows.length / 3));
    if (kind < 4) {
      const bytes = [10, 3_000, 20_000, 20_000][kind]!;
      const rows = Array.from({ length: 1 + random.below(50) }, (_, index) => ({
        offset: this.#firstOffset + this.#rows.length + index,
        timestamp: 100 + (this.#appended += 1) - (random.below(8) === 0 ? random.below(60) : 0),
        label: String(this.#appended).padEnd(8),
      }));
      await this.#stream.appendMany(rows.map(({ timestamp, label }) => ({ timestamp, value: label.padEnd(bytes) })));
      this.#rows.push(...rows);
    } else if (kind < 7) await this.#store.flush();
    else if (kind === 7) await this.#merge();
    else if (kind === 8) {
      this.#rows = this.#rows.slice(removed);
      await this.#stream.trim((this.#firstOffset += removed));
    } else {
      this.#rows.length -= removed;
      await this.#stream.truncate({ after: this.#firstOffset + this.#rows.length - 1 });
    }
  }

  /** Sometimes a merge deletes the objects that the reader has looked up. */
  async checkRead(): Promise<void> {
    const random = this.#random;
    const offset = (): number => this.#firstOffset + random.below(this.#rows.length + 1);
    const time = (): number => 90 + random.below(this.#appended + 20);
    const limit = (): number => 1 + random.below(40);
    const options: Record<string, number | boolean> = { reverse: random.below(2) === 0, reuse: random.below(2) === 0 };
    for (const [name, choose] of Object.entries({ from: offset, to: offset, since: time, until: time, limit })) {
      if (random.below(3) === 0) options[name] = choose();
    }
    const found: string[] = [];
    for await (const batch of this.#stream.readBatches(options)) {
      if (found.length === 0 && random.below(12) === 0) await this.#merge();
      for (const record of batch) found.push(`${record.offset} ${record.timestamp} ${labelOf(record)}`);
    }
    const expected = this.#select(options).map((row) => `${row.offset} ${row.timestamp} ${row.label}`);
    assert.deepEqual(found, expected, JSON.stringify(options));
  }

  async checkFeed(feed: Feed): Promise<void> {
    const labels = this.#rows.map(({ label }) => label);
    assert.deepEqual((await collect(feed.read({ onTrimmed: 'skip' }))).map(labelOf), labels);
  }

  async #merge(): Promise<void> {
    await this.#store.compact({ force: true });
  }

  #select({ reverse, from, to, since = 0, until = Infinity, limit }: BatchReadOptions): Row[] {
    const start = from as number | undefined;
    const isInRange = ({ offset }: Row): boolean =>
      reverse === true
        ? offset <= (start ?? Infinity) && offset > (to ?? -1)
        : offset >= (start ?? 0) && offset < (to ?? Infinity);
    const rows = this.#rows.filter(isInRange).filter(({ timestamp }) => timestamp >= +since && timestamp < +until);
    return (reverse === true ? rows.reverse() : rows).slice(0, limit);
  }
}

for (const place of ['directory', 'bucket']) {
  for (let seed = 1; seed <= shortOrLong(3, 20); seed += 1) {
    test(`reads in a ${place} agree with a list through trims, truncations and merges, seed ${seed}`, async (t) => {
      const folder = new StoreFolder(t, SINGLE_THREAD);
      const bucket = place === 'bucket' && { objects: steered(join(folder.parent, 'bucket')), cacheBytes: 0 };
      const store = await folder.open({ wal: WAL, compaction: { deleteGrace: 0 }, ...bucket });
      store.pauseCompaction();
      const feed = await store.feed('all', { prefix: 's' });
      const history = new History(store, await store.stream('s', { compression: seed % 3 ? 'none' : 'lz4' }), seed);
      for (let step = 0; step < 30; step += 1) {
        await history.change();
        for (let read = 0; read < 4; read += 1) await history.checkRead();
        if (step % 5 === 4) await history.checkFeed(feed);
      }
    });
  }
}
