/** A generator takes `return` and `throw` only between its steps, and a follower's step may wait for ever. */

/** Makes both first call `end`, which must end the step that is under way. */
export function endable<Kind extends AsyncIterator<unknown>>(generator: Kind, end: () => unknown): Kind {
  for (const name of ['return', 'throw'] as const) {
    const finish = generator[name]?.bind(generator);
    const value = async (argument: unknown): Promise<unknown> => (await Promise.all([end(), finish?.(argument)]))[1];
    Object.defineProperty(generator, name, { value, writable: true, configurable: true });
  }
  return generator;
}
