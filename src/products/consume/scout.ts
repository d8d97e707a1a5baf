/** Looks at the records beyond the read-ahead, so that a backlog is copied only if another key waits behind it. */
import type { Backlog } from './backlog.ts';
import type { Consumer } from './consumer.ts';
import { placeOf, queueIdOf } from './format.ts';

const RECORDS_PER_LOOK = 50_000;

export class Scout {
  readonly #consumer: Consumer;
  readonly #backlog: Backlog;
  /** By queue, the place of its last record that was seen. */
  readonly #places = new Map<string, number>();
  #next = 0;

  constructor(consumer: Consumer, backlog: Backlog) {
    this.#consumer = consumer;
    this.#backlog = backlog;
  }

  /** Whether it has seen a record that could run now. */
  knowsFreeKey(): boolean {
    for (const [id, place] of this.#places) {
      if (place < this.#backlog.next) this.#places.delete(id);
      else if (!this.#backlog.queues.has(id)) return true;
    }
    return false;
  }

  /** Reads on, and resolves with whether more records may follow. */
  look(): Promise<boolean> {
    return this.#consumer.patiently(async () => {
      const [from, signal] = [Math.max(this.#next, this.#backlog.next), this.#consumer.stopping];
      const { filter } = this.#consumer.settings;
      // Otherwise each look would scan the records behind the last match again.
      const onCaughtUp = (next: number): void => void (this.#next = next);
      const range = { ...filter, from, limit: RECORDS_PER_LOOK, signal, onCaughtUp };
      let seen = 0;
      for await (const records of this.#consumer.read(range)) {
        for (const record of records) {
          this.#places.set(queueIdOf(record), placeOf(record));
          this.#next = placeOf(record) + 1;
          seen += 1;
        }
      }
      return seen === RECORDS_PER_LOOK;
    });
  }
}
