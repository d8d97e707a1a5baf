/** Background work belongs to no request, so it must not inherit the `AsyncLocalStorage` values of one. */
import { AsyncResource } from 'node:async_hooks';

const root: AsyncResource = new AsyncResource('millrace');
// A request may import this module, and Node has no call that leaves every context. So the resource drops all that it
// has inherited, which is every property that its ids do not need.
for (const symbol of Object.getOwnPropertySymbols(root)) {
  const value: unknown = Reflect.get(root, symbol);
  Reflect.deleteProperty(root, symbol);
  if (![root.asyncId(), root.triggerAsyncId()].every(Number.isInteger)) Reflect.set(root, symbol, value);
}

/** Runs `work`, and all that it starts, outside the caller's asynchronous context. */
export function detached<T>(work: () => T): T {
  return root.runInAsyncScope(work);
}
