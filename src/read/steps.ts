/**
 * A cursor is a plain generator, not an async one. It yields its batches, and yields a promise wherever it has to wait.
 * A read from memory then creates no promise, whereas nested async generators each create several for every batch.
 */

export type Soon<Value> = Value | Promise<Value>;

/** The type of such a generator. After it yields a promise, its driver resumes it with the promise's value or error. */
export type Steps<Batch, Result = void> = Generator<Batch | Promise<unknown>, Result, unknown>;

/** Tests for `then` instead of using `instanceof`, so that it also recognizes a promise of another `vm` context. */
export function isPromise<Value extends object, Later>(value: Value | Promise<Later> | void): value is Promise<Later> {
  return (value as Partial<Promise<Later>> | undefined)?.then !== undefined;
}

/** `yield* wait(promise)` is a cursor's `await promise`. */
export function* wait<Value>(promise: Promise<Value>): Generator<Promise<Value>, Value, unknown> {
  return (yield promise) as Value;
}

/**
 * Drives the generator to its next batch, or returns `undefined` at its end. `awaited` is a promise that the generator
 * has already yielded, and whose result it gets first.
 */
export async function resume<Batch extends object>(
  steps: Steps<Batch>,
  awaited?: Promise<unknown>,
): Promise<Batch | undefined> {
  for (let promise = awaited; ;) {
    let answer: unknown;
    let step: ReturnType<typeof steps.next> | undefined;
    try {
      answer = await promise;
    } catch (error) {
      step = steps.throw(error);
    }
    const { value } = step ?? steps.next(answer);
    if (!isPromise(value)) return value ?? undefined;
    promise = value;
  }
}

export async function* batchesOf<Batch extends object>(steps: Steps<Batch>): AsyncGenerator<Batch> {
  try {
    for (let batch = await resume(steps); batch !== undefined; batch = await resume(steps)) yield batch;
  } finally {
    steps.return();
  }
}

export function* stepsOf<Batch>(batches: AsyncGenerator<Batch>): Steps<Batch> {
  try {
    for (let next = yield* wait(batches.next()); next.done !== true; next = yield* wait(batches.next()))
      yield next.value;
  } finally {
    close(batches);
  }
}

/**
 * Ends an async generator, which takes effect once any request that it awaits has settled. Leaving it to the garbage
 * collector instead would make reads slower: V8 decides to optimize a function when the function returns or loops, so
 * it never optimizes a generator that is always abandoned at its first `yield`.
 */
export function close(batches: AsyncGenerator | undefined): void {
  batches?.return(undefined).catch(() => undefined);
}
