/**
 * One acknowledgement for single appends of publishers that become durable or fail together. Each append then needs
 * only the promise that its caller gets.
 */

/** Is told the outcome before any caller. */
export interface AckWatcher {
  stored(): void;
  failed(error: unknown): void;
}

interface Answer {
  readonly offset: number;
  readonly duplicate: boolean;
}

export class SharedAck {
  /**
   * What turns the lane's offsets into stored ones: 0, unless the records had to wait or the coordinator assigns them.
   * With this promise in between, single appends are answered in step with other calls, and so in call order.
   */
  readonly shift: Promise<number>;
  readonly #watchers: AckWatcher[] = [];
  readonly #offsets: number[] = [];
  #answered: number = 0;
  readonly #answer = (shift: number): Answer => ({
    offset: (this.#offsets[this.#answered++] as number) + shift,
    duplicate: false,
  });

  /** `durable` resolves with the stored offset of the record that the lane counts as `offset`. */
  constructor(durable: Promise<number>, offset: number) {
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
