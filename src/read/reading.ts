/** The async iterator protocol over items that are usually there at once. */
import { isPromise, type Soon } from './steps.ts';

type Result<Item> = IteratorResult<Item, undefined>;

const END: Result<never> = { value: undefined, done: true };

/** Calls of `next` may overlap: each gets the item behind that of the call before it. */
export abstract class Reading<Item extends object> implements AsyncGenerator<Item, undefined, unknown> {
  /** The last call that waits; later ones queue up behind it. */
  #pending: Promise<Result<Item>> | undefined;

  /** The next item, or `undefined` at the end. Calls must not overlap. */
  abstract pull(): Soon<Item | undefined>;

  /** A `pull` that waits is answered with the end, and so is every later one. */
  abstract end(): void;

  /** As the option `reuse`. It must be called before the first `pull`. */
  reuseMemory?(): void;

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result<Item>> {
    if (this.#pending !== undefined) return this.#queue(this.#pending);
    try {
      const item = this.pull();
      return isPromise(item) ? this.#await(item) : Promise.resolve(resultOf(item));
    } catch (error) {
      return this.#await(Promise.reject(error));
    }
  }

  /** Ends the reading; calls of `next` that wait are answered with the end. */
  async return(_value?: unknown): Promise<Result<Item>> {
    this.end();
    return END;
  }

  async throw(error: unknown): Promise<Result<Item>> {
    this.end();
    throw error;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.end();
  }

  #queue(before: Promise<unknown>): Promise<Result<Item>> {
    const pull = (): Soon<Item | undefined> => this.pull();
    return this.#await(before.then(pull, pull));
  }

  #await(item: Promise<Item | undefined>): Promise<Result<Item>> {
    const pending = item.then(resultOf);
    const settled = (): void => {
      if (this.#pending === pending) this.#pending = undefined;
    };
    pending.then(settled, settled);
    return (this.#pending = pending);
  }
}

function resultOf<Item>(value: Item | undefined): Result<Item> {
  return value === undefined ? END : { value, done: false };
}
