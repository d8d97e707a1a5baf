/**
 * One acknowledgement for several single appends of publishers. With a WAL, the records of one block become durable or
 * fail together, so they can share it. In a diskless store, only the records of one frame do. Each append then
 * allocates only the promise that its caller gets.
 *
 * A *lane offset* is the stream's next offset at the time of the call. The *stored* offset may differ from it if the
 * record had to wait in the queue, or if the coordinator of a diskless store assigns the offsets.
 */
import { type GroupSplit, isDuplicate, offsetAt } from './durability.ts';

/** Is told whether the records were stored, and is told so before any caller's promise settles. */
export interface AckWatcher {
  stored(): void;
  failed(error: unknown): void;
  /** For a record that turned out to be a duplicate, returns the offset of the original, if that is known. */
  originalAt(laneOffset: number): number | undefined;
}

interface Answer {
  readonly offset: number | undefined;
  readonly duplicate: boolean;
}

export class SharedAck {
  /**
   * Resolves with the number to add to a lane offset to get the stored offset, or with `DUPLICATE` if another process
   * has already stored the first record. That is `NaN`, so subtracting an offset leaves it unchanged. Answers pass
   * through this promise so that they take as many microtasks as those of a publisher's other calls, and so arrive in
   * call order.
   */
  readonly shift: Promise<number>;
  /**
   * The lane offset of the first record. In a diskless store, the first records may be duplicates while the rest are
   * stored. `splits` then gives the index, counted from the first record, and the stored offset at which the rest
   * begin.
   */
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

  /**
   * `durable` resolves with the stored offset of the record whose lane offset is `offset`. By then `splits` is filled.
   */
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

  /** Returns the caller's promise for the record whose lane offset is `offset`. */
  add(offset: number): Promise<Answer> {
    this.#offsets.push(offset);
    return this.shift.then(this.#answer);
  }
}
