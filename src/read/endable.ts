/**
 * An async generator handles `return` and `throw` only once its pending `next` has settled, and the `next` of a
 * follower may wait for ever. This file lets both calls end such a wait.
 */

/** Makes `return` and `throw` of the generator call `end` first, which must make the pending `next` settle. */
export function endable<Kind extends AsyncIterator<unknown>>(generator: Kind, end: () => unknown): Kind {
  for (const name of ['return', 'throw'] as const) {
    const finish = generator[name]?.bind(generator);
    const value = async (argument: unknown): Promise<unknown> => (await Promise.all([end(), finish?.(argument)]))[1];
    Object.defineProperty(generator, name, { value, writable: true, configurable: true });
  }
  return generator;
}
