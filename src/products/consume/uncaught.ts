/** Tells of the errors that nothing has caught. A monitor does not change what the process does about them. */

const actions = new Set<() => void>();
const tell = (): void => actions.forEach((action) => action());

/** The result ends the calls. */
export function onUncaught(action: () => void): () => void {
  if (actions.add(action).size === 1) process.on('uncaughtExceptionMonitor', tell);
  return () => {
    if (actions.delete(action) && actions.size === 0) process.off('uncaughtExceptionMonitor', tell);
  };
}
