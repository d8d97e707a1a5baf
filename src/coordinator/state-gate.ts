/**
 * Keeps questions and changes apart where either takes several turns of the event loop: no question sees a change
 * under way, and no change starts in the middle of a question.
 */
import { type Sliced, startSlices, visit } from '../base/slices.ts';

/** Of settling a promise, with what its caller goes on to do. */
const ANSWER_WORK: number = 8;

export class StateGate {
  /** While it is `shutting`, a change waits for scans: reads still pass, but new scans would starve it. */
  #position: 'open' | 'shutting' | 'shut' = 'open';
  #waiting: (() => void)[] = [];
  readonly #scans: Set<Promise<void>> = new Set();

  read<Answer>(query: () => Answer): Promise<Answer> {
    return this.#admit(this.#position === 'shut', (resolve) => resolve(query()));
  }

  scan<Answer>(query: () => Sliced<Answer>): Promise<Answer> {
    return this.#admit(this.#position !== 'open', (resolve, reject) => {
      const rest = startSlices(query(), resolve)?.catch(reject);
      if (rest === undefined) return;
      this.#scans.add(rest);
      void rest.then(() => this.#scans.delete(rest));
    });
  }

  /** Resolves when the state may change. One caller at a time, who awaits `open` before it calls again. */
  async shut(): Promise<void> {
    if (this.#scans.size > 0) {
      this.#position = 'shutting';
      await Promise.all(this.#scans);
    }
    this.#position = 'shut';
  }

  /** Lets the questions in that have waited. */
  open(): Promise<void> | undefined {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#position = 'open';
    return callAll(waiting);
  }

  #admit<Answer>(
    waits: boolean,
    start: (resolve: (answer: Answer) => void, reject: (error: unknown) => void) => void,
  ): Promise<Answer> {
    if (!waits) return new Promise(start);
    return new Promise((resolve, reject) => {
      this.#waiting.push(() => {
        try {
          start(resolve, reject);
        } catch (error) {
          reject(error);
        }
      });
    });
  }
}

/** Gives answers. Returns a promise only if that takes further turns. */
export function callAll(answers: readonly (() => void)[]): Promise<void> | undefined {
  return startSlices(
    visit(answers, ANSWER_WORK, (answer) => answer()),
    () => undefined,
  );
}
