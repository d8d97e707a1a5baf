/** Last work of a thread that exits, which must be synchronous. One listener serves any number of stores. */
import { host } from './event-loop.ts';

const actions = new Set<() => void>();

/** Calls `action` at the exit, before those that were added earlier; the result cancels that. */
export function atExit(action: () => void): () => void {
  // Jest's copy of `process` never emits the event.
  if (actions.size === 0) host.process.on('exit', runActions);
  actions.add(action);
  return () => {
    if (actions.delete(action) && actions.size === 0) host.process.off('exit', runActions);
  };
}

function runActions(): void {
  for (const action of [...actions].reverse()) action();
}
