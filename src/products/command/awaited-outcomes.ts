/** Work that an interrupted command still waits for. */

/** Calls of `awaitOutcome` that are running. */
let awaited = 0;

/** For work that has its own time limit, and whose outcome is unknown if it is cut off: it never counts as a stall. */
export async function awaitOutcome<T>(work: Promise<T>): Promise<T> {
  awaited += 1;
  try {
    return await work;
  } finally {
    awaited -= 1;
  }
}

export function isOutcomeAwaited(): boolean {
  return awaited > 0;
}
