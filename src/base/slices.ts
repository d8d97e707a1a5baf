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
