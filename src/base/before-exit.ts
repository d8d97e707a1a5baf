/** Last work of a thread whose event loop has run empty. One listener serves any number of stores. */
import { setImmediate } from './event-loop.ts';

const actions = new Set<() => void>();

/** Calls `action` once, when the thread is about to end by itself; the result cancels that. */
export function beforeExit(action: () => void): () => void {
  if (actions.size === 0) process.on('beforeExit', runActions);
  actions.add(action);
  // The caller may itself be in a `beforeExit` listener: another turn of the loop makes the event come again.
  setImmediate(() => undefined);
  return () => {
    cancel(action);
  };
}

function cancel(action: () => void): void {
  actions.delete(action);
  if (actions.size === 0) process.off('beforeExit', runActions);
}

function runActions(): void {
  for (const action of [...actions]) {
    cancel(action);
    action();
  }
}
