/**
 * One acknowledgement for single appends of publishers that become durable or fail together. Each append then needs
 * only the promise that its caller gets.
 */
import { type GroupSplit, isDuplicate, offsetAt } from './durability.ts';

/** Is told the outcome before any caller. */
export interface AckWatcher {
  stored(): void;
  failed(error: unknown): void;
  /** Of a duplicate among its records: the offset of the original, where it is known. */
  originalAt(laneOffset: number): number | undefined;
}

interface Answer {
  readonly offset: number | undefined;
  readonly duplicate: boolean;
}

export class SharedAck {
  /**
   * What turns the lane's offsets into stored ones: 0, unless the records had to wait or the coordinator assigns them.
   * With this promise in between, single appends are answered in step with other calls, and so in call order.
   */
  readonly shift: Promise<number>;
  /** The lane's offset of its first record, from which `splits` count. */
  readonly firstOffset: number;
  readonly splits: readonly GroupSplit[];
  readonly #watchers: AckWatcher[] = [];
  readonly #offsets: number[] = [];
  #answered: number = 0;
  readonly #answer = (shift: number): Answer => {
    const laneOffset = this.#offsets[this.#answered++] as number;
    if (!isDuplicate(shift)) return { offset: laneOffset + shift, duplicate: false };
    const offset = offsetAt(laneOffset - this.firstOffset, shift, this.splits);
    if (!isDuplicate(offset)) return { offset, duplicate: false };
    const originals = this.#watchers.map((watcher) => watcher.originalAt(laneOffset));
    return { offset: originals.find((original) => original !== undefined), duplicate: true };
  };

  /** `durable` resolves with the stored offset of the record that the lane counts as `offset`, and fills `splits`. */
  constructor(durable: Promise<number>, offset: number, splits: readonly GroupSplit[] = []) {
    this.firstOffset = offset;
    this.splits = splits;
    this.shift = durable.then(
      (stored) => {
        for (const watcher of this.#watchers) watcher.stored();
        return stored - offset;
      },
      (error: unknown) => {
        for (const watcher of this.#watchers) watcher.failed(error);
        throw error;
      },
    );
  }

  watch(watcher: AckWatcher): void {
    this.#watchers.push(watcher);
  }

  /** The answer for the record that the lane counts as `offset`. */
  add(offset: number): Promise<Answer> {
    this.#offsets.push(offset);
    return this.shift.then(this.#answer);
  }
}
