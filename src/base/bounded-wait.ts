import type { Timers } from './timers.ts';

export interface WaitOptions {
  /** Whether the wait keeps the process alive. Default false. */
  readonly keepAlive?: boolean;
}

/**
 * Waits for `work`, but no longer than `milliseconds`. Resolves to whether it finished in time, and rejects if it
 * failed in time. Late work is not cancelled, and its failure is ignored. No timer outlives the wait.
 */
export async function finishesWithin(
  work: Promise<unknown>,
  milliseconds: number,
  timers: Timers,
  { keepAlive = false }: WaitOptions = {},
): Promise<boolean> {
  const release = keepAlive ? timers.hold() : undefined;
  let cancel: (() => void) | undefined;
  try {
    return await new Promise<boolean>((resolve, reject) => {
      cancel = timers.after(milliseconds, () => resolve(false));
      work.then(() => resolve(true), reject);
    });
  } finally {
    cancel?.();
    release?.();
  }
}
