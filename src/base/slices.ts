/**
 * Long computations on the application's thread, divided so that the event loop runs between their slices. Work is
 * counted, not timed: a small store never pauses, and a simulation replays by its seed.
 */
import { setImmediate } from './event-loop.ts';

/** A computation that yields the work done since its previous yield. One unit is roughly a microsecond. */
export type Sliced<Result> = Generator<number, Result, void>;

const SLICE_WORK = 4096;

/** For asynchronous loops whose awaits may all resolve without a turn of the event loop. */
export class Slicer {
  #work = 0;

  /** Counts the work, and returns a pause to await when a slice is full. */
  spend(work: number): Promise<void> | undefined {
    this.#work += work;
    if (this.#work < SLICE_WORK) return undefined;
    this.#work = 0;
    return new Promise((resolve) => setImmediate(resolve));
  }
}

export async function inSlices<Result>(work: Sliced<Result>, slicer: Slicer = new Slicer()): Promise<Result> {
  for (let step = work.next(); ; step = work.next()) {
    if (step.done === true) return step.value;
    const pause = slicer.spend(step.value);
    if (pause !== undefined) await pause;
  }
}

/** For callers that hold up no application. */
export function atOnce<Result>(work: Sliced<Result>): Result {
  for (let step = work.next(); ; step = work.next()) if (step.done === true) return step.value;
}

/** Yielding costs as much as a small item, so the work of several is yielded together. */
const YIELD_WORK = 256;

/** Calls `action` for each item. `work`: what one call costs. */
export function* visit<Item>(
  items: Iterable<Item>,
  work: number | ((item: Item) => number),
  action: (item: Item, index: number) => unknown,
): Sliced<void> {
  let index = 0;
  let done = 0;
  for (const item of items) {
    done += typeof work === 'number' ? work : work(item);
    action(item, index++);
    if (done < YIELD_WORK) continue;
    yield done;
    done = 0;
  }
  if (done > 0) yield done;
}

/** As `visit`, and returns the results. */
export function* mapped<Item, Result>(
  items: Iterable<Item>,
  work: number | ((item: Item) => number),
  map: (item: Item, index: number) => Result,
): Sliced<Result[]> {
  const results: Result[] = [];
  yield* visit(items, work, (item, index) => results.push(map(item, index)));
  return results;
}
