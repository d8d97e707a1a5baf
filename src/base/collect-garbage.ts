/**
 * Runs a garbage collection in this thread. Node has no public call for that, so this needs one of V8's flags. Those
 * hold for the process, but a thread may have an `execArgv` of its own.
 */
import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { getEnvironmentData, isMainThread, setEnvironmentData } from 'node:worker_threads';
import { v8 } from './built-ins.ts';

/** The cost of a minor collection does not depend on the old generation. */
export type Collection = 'minor' | 'major';
type Collector = (options?: { readonly type: 'minor' }) => unknown;

/** With the first, V8 aborts the process at any change of a flag. The second would stop working. */
const FIXING_FLAGS = /^--(?:freeze[-_]flags|expose[-_]gc[-_]as)/;
const FIXED = 'millrace:fixed-flags';

if (process.execArgv.some((flag) => FIXING_FLAGS.test(flag))) setEnvironmentData(FIXED, true);
else if (isMainThread) setEnvironmentData(FIXED, false);

let collector: Collector | undefined;
let mayCollectYoung: boolean | undefined;

/** Does nothing where the flag cannot be set. */
export function collectGarbage(collection: Collection): void {
  if ('Bun' in globalThis) (globalThis as unknown as { Bun: { gc(isFull: boolean): void } }).Bun.gc(true);
  else if (collection === 'major') (collector ??= exposedCollector())?.();
  else if ((mayCollectYoung ??= knowsAllFlags())) (collector ??= exposedCollector())?.({ type: 'minor' });
}

/** `undefined` in a runtime without V8's flags, or if another thread has reset the flag meanwhile. */
function exposedCollector(): Collector | undefined {
  const find = (): typeof collector => runInNewContext('globalThis.gc') as typeof collector;
  try {
    // The flag is one for the whole process, and stays on if the application has set it.
    const present = find();
    if (present !== undefined) return present;
    if (!maySetFlags()) return () => undefined;
    v8().setFlagsFromString('--expose-gc');
    const exposed = find();
    v8().setFlagsFromString('--no-expose-gc');
    return exposed;
  } catch {
    return undefined;
  }
}

/** By the flags of this thread, and of those that started it and had loaded millrace. */
function maySetFlags(): boolean {
  return getEnvironmentData(FIXED) !== true;
}

/** Whether `maySetFlags` holds for the whole process. One that has set its title shows no other word on Linux. */
function knowsAllFlags(): boolean {
  if (getEnvironmentData(FIXED) !== undefined) return true;
  try {
    const words = readFileSync('/proc/self/cmdline', 'latin1').split('\0').filter(Boolean);
    return words.length > 1 && !words.some((word) => FIXING_FLAGS.test(word));
  } catch {
    return false;
  }
}
