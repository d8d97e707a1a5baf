/** Whether this process holds a lock, for the text of an error. A process id would not tell: containers repeat them. */
import { identityAt } from '../../base/fence.ts';
import { isVisiblyFlocked } from './lock-probe.ts';
import type { Release } from './lock-socket.ts';

const HELD: unique symbol = Symbol.for('millrace.heldLocks');

/** The identities of this thread's lock files, shared by all copies of this module unless globals are frozen. */
const held: Set<string> = (globalThis as { [HELD]?: Set<string> })[HELD] ?? new Set();
Reflect.defineProperty(globalThis, HELD, { value: held, configurable: true });

export function registerLock(identity: string): Release {
  held.add(identity);
  return () => held.delete(identity);
}

/** The locks of other threads are visible only on Linux, with `flock`. */
export function isOwnLock(file: string): boolean {
  return held.has(identityAt(file)) || isVisiblyFlocked(file, 'self');
}
