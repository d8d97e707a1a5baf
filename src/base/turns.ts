/** Pieces of asynchronous work that exclude each other: they run one after the other, in the order of their calls. */
export class Turns {
  #last: Promise<void> = Promise.resolve();
  #unfinished = 0;

  /** Whether nothing runs or waits. */
  get isIdle(): boolean {
    return this.#unfinished === 0;
  }

  /** Runs `work` once all earlier pieces have ended, well or not. */
  take<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(work);
    const finished = (): void => {
      this.#unfinished -= 1;
    };
    this.#unfinished += 1;
    this.#last = turn.then(finished, finished);
    return turn;
  }

  /** Resolves when all work taken so far has ended. Never rejects. */
  settled(): Promise<void> {
    return this.#last;
  }
}
