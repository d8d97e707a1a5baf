/**
 * The engine, loaded by the first command that opens a store: help, wrong usage and `dump` do not wait for its modules,
 * which are most of the time that a short command takes.
 */
import type { OpenOptions, Store } from '../../index.ts';
import { TUNING } from '../../limits/compaction-options.ts';

/** With the compaction options that the store remembers. */
export async function open(options: OpenOptions): Promise<Store> {
  const engine = await import('../../index.ts');
  return engine.open({ [TUNING]: {}, ...options });
}
