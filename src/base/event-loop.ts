/**
 * Node's own scheduling functions and monotonic clock, unaffected by a test's fake timers. A store waits for real
 * disks and threads: an append that depended on a fake tick would never resolve.
 */
import { executionAsyncResource } from 'node:async_hooks';
import { scheduler } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';

/** Jest runs modules in a separate context and fakes the globals of that one. This is the thread's main context. */
export const host: typeof globalThis = runInThisContext('globalThis') as typeof globalThis;

/** Sinon marks its fakes with `clock`, and spies have `mock`; other replacements have other names. */
function isOriginal(candidate: { readonly name: string; readonly mock?: unknown }, name: string): boolean {
  return candidate.name === name && !('clock' in candidate) && candidate.mock === undefined;
}

/** A timer that was replaced before this import is looked up at each call: a captured fake would outlive its test. */
function timer<Name extends `${'set' | 'clear'}${'Timeout' | 'Interval'}`>(name: Name): (typeof host)[Name] {
  if (isOriginal(host[name], name)) return host[name];
  return ((...args: unknown[]): unknown => Reflect.apply(host[name], host, args)) as (typeof host)[Name];
}

type Defer = (action: () => void) => void;

/** A replacement may be a tracer's wrapper, which fires, or a fake, which does not: a real loop turn backs it up. */
function deferral<Name extends string>(owner: Record<NoInfer<Name>, Defer>, name: Name): Defer {
  if (isOriginal(owner[name], name)) return owner[name];
  return (action) => {
    let done = false;
    const once = (): void => {
      if (done) return;
      done = true;
      action();
    };
    owner[name](once);
    void scheduler.yield().then(once);
  };
}

export const nextTick: Defer = deferral(host.process, 'nextTick');
export const queueMicrotask: Defer = deferral(host, 'queueMicrotask');
export const setImmediate: Defer = deferral(host, 'setImmediate');
export const setTimeout: typeof globalThis.setTimeout = timer('setTimeout');
export const clearTimeout: typeof globalThis.clearTimeout = timer('clearTimeout');
export const setInterval: typeof globalThis.setInterval = timer('setInterval');
export const clearInterval: typeof globalThis.clearInterval = timer('clearInterval');
export const performance: { now(): number } =
  'clock' in host.performance ? { now: () => host.performance.now() } : host.performance;

/**
 * A full collection that finds no object of `nextTick` alive may drop their hidden class, and V8 then builds every
 * later one in its runtime, five times slower. A request of `node:http` takes several ticks, so one object is kept.
 */
const kept: { tick?: object } = {};
if (nextTick === host.process.nextTick && !('Bun' in host)) nextTick(() => (kept.tick = executionAsyncResource()));
