/** Backups that are taken while a history goes on, and the states that they may hold. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type OpenOptions, restore, type Store } from '../../src/index.ts';
import { auditFeeds } from '../support/feed-audit.ts';
import { type StoreFolder, texts } from '../support/test-store.ts';
import { KEYED } from '../feeds/feed-history.ts';

export interface StreamState {
  readonly values: readonly (string | undefined)[];
  readonly first: number;
  readonly metadata: object;
}

export interface Moment {
  readonly streams: ReadonlyMap<string, StreamState>;
  /** By stream; absent where a consumer has none. */
  readonly offsets: ReadonlyMap<string, number | undefined>;
}

export class BackupHistory {
  readonly #folder: StoreFolder;
  readonly #consumer: string;
  /** `step`: the calls of one step are under way at once. */
  readonly #moments: (Moment & { readonly step: number })[] = [{ streams: new Map(), offsets: new Map(), step: 0 }];
  readonly #running: Promise<{ target: string; from: number }>[] = [];
  #step = 0;
  #backups = 0;

  constructor(folder: StoreFolder, consumer: string) {
    this.#folder = folder;
    this.#consumer = consumer;
  }

  nextStep(): void {
    this.#step += 1;
  }

  /** The store is so, or will be once the last call is done. */
  reached(moment: Moment): void {
    this.#moments.push({ ...moment, step: this.#step });
  }

  /** Returns at once. `beside`: by a read-only store. */
  start(writer: Store, beside: boolean): void {
    const target = join(this.#folder.parent, `backup-${(this.#backups += 1)}`);
    const from = this.#moments.length - 1;
    const backUp = async () => {
      const store = beside ? await this.#folder.open({ readOnly: true }) : writer;
      await store.backup(target);
      if (beside) await store.close();
      return { target, from };
    };
    const running = backUp();
    running.catch(() => undefined);
    this.#running.push(running);
  }

  /** Every backup holds one of the states since its call. */
  async check(options: Partial<OpenOptions>): Promise<void> {
    for (const { target, from } of await Promise.all(this.#running.splice(0))) {
      const dir = `${target}-restored`;
      await restore(target, dir);
      const store = await this.#folder.open({ ...options, dir });
      const { streams, offsets } = await this.#momentOf(store);
      await auditFeeds(store);
      assert.deepEqual((await store.verify()).problems, []);
      await store.close();
      const steps = this.#moments
        .slice(from)
        .flatMap((moment) => (isDeepStrictEqual(moment.streams, streams) ? [moment.step] : []));
      assert.notEqual(steps.length, 0, 'the backup is a prefix of the history');
      // An offset is written a little after its call, so within a step it may be behind or ahead of the records.
      const near = this.#moments.filter(
        ({ step }, index) => steps.includes(step) || steps.includes(this.#moments[index + 1]?.step ?? -1),
      );
      for (const [name, offset] of offsets)
        assert.ok(
          near.some((moment) => moment.offsets.get(name) === offset),
          `offset ${offset} of ${name}`,
        );
    }
  }

  async #momentOf(store: Store): Promise<Moment> {
    const moment = { streams: new Map<string, StreamState>(), offsets: new Map<string, number | undefined>() };
    for (const { name } of await store.streams()) {
      if (name === KEYED) continue;
      const stream = await store.stream(name);
      const { firstOffset: first, metadata } = await stream.info();
      moment.streams.set(name, { values: await texts(stream.read()), first, metadata });
      moment.offsets.set(name, await stream.queryOffset(this.#consumer));
    }
    return moment;
  }
}
