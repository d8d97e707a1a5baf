/** Tells of the errors that nothing has caught, without a change to what the process does about them. */

const REJECTION = 'unhandledRejection';
/** Marks this listener in every copy of the package. */
const OWN: unique symbol = Symbol.for('millrace.uncaught');
const actions = new Set<() => void>();
const tell = Object.assign(() => actions.forEach((action) => action()), { [OWN]: true });
const emitter: NodeJS.EventEmitter = process;

/** The result ends the calls. */
export function onUncaught(action: () => void): () => void {
  if (actions.add(action).size === 1) {
    emitter.on('uncaughtExceptionMonitor', tell).on('newListener', added).on('removeListener', removed);
    for (const listener of emitter.listeners(REJECTION)) added(REJECTION, listener);
  }
  return () => {
    if (!actions.delete(action) || actions.size > 0) return;
    emitter.off('uncaughtExceptionMonitor', tell).off('newListener', added).off('removeListener', removed);
    emitter.off(REJECTION, tell);
  };
}

/** Rejections have no monitor, and a listener keeps them from ending the process. So this one only joins others. */
function added(event: unknown, listener: object): void {
  if (event === REJECTION && !(OWN in listener) && !emitter.listeners(REJECTION).includes(tell))
    emitter.prependListener(REJECTION, tell);
}

function removed(event: unknown): void {
  if (event === REJECTION && emitter.listeners(REJECTION).every((listener) => OWN in listener))
    emitter.off(REJECTION, tell);
}
