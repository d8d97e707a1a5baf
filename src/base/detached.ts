/** Background work belongs to no request, so it must not inherit the `AsyncLocalStorage` values of one. */
import { AsyncResource } from 'node:async_hooks';

const root: AsyncResource = new AsyncResource('millrace');
// A request may import this module, and Node has no call that leaves every context. It keeps them under these symbols.
for (const symbol of Object.getOwnPropertySymbols(root)) {
  if (symbol.description === 'kResourceStore' || symbol.description === 'context_frame')
    Reflect.set(root, symbol, undefined);
}

/** Runs `work`, and all that it starts, outside the caller's asynchronous context. */
export function detached<T>(work: () => T): T {
  return root.runInAsyncScope(work);
}
