/**
 * The two ends of a promise without a closure of its own: an executor runs inside `new`, so one can hand out the
 * functions of all. Whoever calls `new Promise<number>(capture)` takes them at once.
 */

interface Ends {
  resolve: (value: number) => void;
  reject: (error: unknown) => void;
}

/** Of the promise that was made last with `capture`. Not exported variables, which Vite's transform reads only once. */
export const captured: Ends = { resolve: () => undefined, reject: () => undefined };

export function capture(resolve: Ends['resolve'], reject: Ends['reject']): void {
  captured.resolve = resolve;
  captured.reject = reject;
}
