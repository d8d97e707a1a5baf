/**
 * A cursor is a plain generator that yields its batches, and a promise wherever it has to wait. A read that memory
 * answers then creates no promise, where an async generator takes several for each batch at each level.
 */

export type Soon<Value> = Value | Promise<Value>;

/** After a promise, it is resumed with that promise's value or error. */
export type Steps<Batch, Result = void> = Generator<Batch | Promise<unknown>, Result, unknown>;

/** Also for a promise of another realm. */
export function isPromise<Value extends object, Later>(value: Value | Promise<Later> | void): value is Promise<Later> {
  return (value as Partial<Promise<Later>> | undefined)?.then !== undefined;
}

/** `yield* wait(promise)` is a cursor's `await promise`. */
export function* wait<Value>(promise: Promise<Value>): Generator<Promise<Value>, Value, unknown> {
  return (yield promise) as Value;
}

/** The next batch, once `awaited` has settled; `undefined` at the end. */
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
 * Ends a generator, once the request that it may be waiting for does. V8 counts a function's work when it returns or
 * loops, so a generator that is always dropped at its first `yield` is never optimized.
 */
export function close(batches: AsyncGenerator | undefined): void {
  batches?.return(undefined).catch(() => undefined);
}
