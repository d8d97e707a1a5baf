/** How many records of the plan each stream must hold. Timed phases update it, so it does no work per record. */
import type { Plan } from './plan.ts';

export class Expectation {
  readonly #plan: Plan;
  readonly #records: number[];
  /** Acknowledged ranges behind one that is not acknowledged yet: next by first. */
  readonly #ahead: readonly Map<number, number>[];

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#records = plan.corpus.map(() => 0);
    this.#ahead = plan.corpus.map(() => new Map<number, number>());
  }

  /** Records `first` to `next` - 1 were acknowledged. Ranges of one stream may come out of order. */
  acknowledge(stream: number, first: number, next: number): void {
    const ahead = this.#ahead[stream];
    if (ahead === undefined) throw new RangeError(`stream ${stream} does not exist`);
    ahead.set(first, next);
    for (let from = this.records(stream); ; from = this.records(stream)) {
      const to = ahead.get(from);
      if (to === undefined) return;
      ahead.delete(from);
      this.advance(stream, to);
    }
  }

  /** Counts everything up to `next` as acknowledged. */
  advance(stream: number, next: number): void {
    this.#records[stream] = next;
  }

  /** Acknowledged records of a stream, without any that an unacknowledged one comes before. */
  records(stream: number): number {
    return this.#records[stream]!;
  }

  /** Acknowledged bytes of all streams. */
  get bytes(): number {
    return this.#plan.bytesThrough(this.#records);
  }

  /** Acknowledged records of all streams. */
  get totalRecords(): number {
    return this.#records.reduce((sum, records) => sum + records, 0);
  }
}
