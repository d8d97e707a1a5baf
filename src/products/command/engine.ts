/**
 * The engine, loaded by the first command that opens a store: help, wrong usage and `dump` do not wait for its modules,
 * which are most of the time that a short command takes.
 */
import type { OpenOptions, Store } from '../../index.ts';
import { TUNING } from '../../limits/compaction-options.ts';

let waiting: Pick<OpenOptions, 'lockTimeout' | 'signal'> = {};

/** For every store that this command opens. */
export function waitForLocks(lockTimeout: number, signal: AbortSignal): void {
  waiting = { lockTimeout, signal };
}

/** With the compaction options that the store remembers. */
export async function open(options: OpenOptions): Promise<Store> {
  const engine = await import('../../index.ts');
  return engine.open({ [TUNING]: {}, ...waiting, ...options });
}
