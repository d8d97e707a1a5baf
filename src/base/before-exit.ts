/** Last work of a thread whose event loop has run empty. One listener serves any number of stores. */
import { setImmediate } from './event-loop.ts';

/** With whether each is repeated. */
const actions = new Map<() => void, boolean>();

/** Calls `action` when the thread is about to end by itself, once or each time; the result cancels that. */
export function beforeExit(action: () => void, isRepeated: boolean = false): () => void {
  if (actions.size === 0) process.on('beforeExit', runActions);
  actions.set(action, isRepeated);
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
  for (const [action, isRepeated] of [...actions]) {
    if (!isRepeated) cancel(action);
    action();
  }
}
