/** Holds back the WAL of a simulated store, so that the blocks of several ticks go into one write. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Schedule } from '../../src/testing/in-process-wal.ts';

export class HeldWal {
  #held: (() => void)[] | undefined;

  /** For the store's environment. */
  readonly schedule: Schedule = (work) => {
    setImmediate(() => {
      if (this.#held === undefined) work();
      else this.#held.push(work);
    });
  };

  /** Runs each of `ticks` in a tick of its own. Nothing is written before the last has ended. */
  async backlog(ticks: readonly (() => void)[]): Promise<void> {
    const held: (() => void)[] = [];
    this.#held = held;
    for (const tick of ticks) {
      tick();
      await nextTurn();
    }
    this.#held = undefined;
    for (const work of held) this.schedule(work);
  }
}
