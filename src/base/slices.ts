/**
 * Long computations on the application's thread, divided so that the event loop runs between their slices. Work is
 * counted, not timed: a small store never pauses, and a simulation replays by its seed.
 */
import { setImmediate } from './event-loop.ts';
import { youngObjects } from './garbage-limit.ts';

/** A computation that yields the work done since its previous yield. One unit is roughly a microsecond. */
export type Sliced<Result> = Generator<number, Result, void>;

const SLICE_WORK = 4096;

/** For asynchronous loops whose awaits may all resolve without a turn of the event loop. */
export class Slicer {
  #work = 0;

  /** Counts the work, and returns a pause to await when a slice is full. */
  spend(work: number): Promise<void> | undefined {
    youngObjects?.spent(work);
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

/** Hands the result to `done`: before it returns if one slice is enough, and otherwise before its promise resolves. */
export function startSlices<Result>(work: Sliced<Result>, done: (result: Result) => void): Promise<void> | undefined {
  const slicer = new Slicer();
  for (let step = work.next(); ; step = work.next()) {
    if (step.done === true) {
      done(step.value);
      return undefined;
    }
    const pause = slicer.spend(step.value);
    if (pause !== undefined) return pause.then(() => inSlices(work)).then(done);
  }
}

/** A stable merge sort. Returns a new array. */
export function* sorted<Item>(items: readonly Item[], compare: (left: Item, right: Item) => number): Sliced<Item[]> {
  if (items.length <= YIELD_WORK) {
    yield items.length;
    return items.toSorted(compare);
  }
  const left = yield* sorted(items.slice(0, items.length >>> 1), compare);
  const right = yield* sorted(items.slice(left.length), compare);
  const merged = left.concat(right);
  yield merged.length / 64;
  if (compare(left.at(-1) as Item, right[0] as Item) <= 0) return merged;
  for (let low = 0, high = 0, at = 0; low < left.length; at += 1) {
    const takesLeft = high === right.length || compare(left[low] as Item, right[high] as Item) <= 0;
    merged[at] = (takesLeft ? left[low++] : right[high++]) as Item;
    if (at % YIELD_WORK === 0) yield YIELD_WORK / 4;
  }
  return merged;
}
