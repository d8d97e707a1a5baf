/** Whether V8's flags may be set. They hold for the process, but a thread may have an `execArgv` of its own. */
import { readFileSync } from 'node:fs';
import { getEnvironmentData, isMainThread, setEnvironmentData } from 'node:worker_threads';

/** With the first, V8 aborts the process at any change of a flag. The second would stop working. */
const FIXING_FLAGS = /^--(?:freeze[-_]flags|expose[-_]gc[-_]as)/;
const FIXED = 'millrace:fixed-flags';

if (process.execArgv.some((flag) => FIXING_FLAGS.test(flag))) setEnvironmentData(FIXED, true);
else if (isMainThread) setEnvironmentData(FIXED, false);

/** By the flags of this thread, and of those that started it and had loaded millrace. */
export function maySetFlags(): boolean {
  return getEnvironmentData(FIXED) !== true;
}

/** Whether `maySetFlags` holds for the whole process. One that has set its title shows no other word on Linux. */
export function knowsAllFlags(): boolean {
  if (getEnvironmentData(FIXED) !== undefined) return true;
  try {
    const words = readFileSync('/proc/self/cmdline', 'latin1').split('\0').filter(Boolean);
    return words.length > 1 && !words.some((word) => FIXING_FLAGS.test(word));
  } catch {
    return false;
  }
}
