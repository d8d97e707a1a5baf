/** Wraps a coordinator whose members cannot be listed, at no cost for each call. */

/**
 * An object like `inner` whose members are what `memberOf` returns. It keeps each method as a property of its own, so
 * only the first use passes through a proxy. Other members are asked for every time.
 */
export function wrapped<Inner extends object>(inner: Inner, memberOf: (name: string | symbol) => unknown): Inner {
  const get = (_: unknown, name: string | symbol): unknown => {
    const value = memberOf(name);
    if (typeof value === 'function') Object.defineProperty(outer, name, { value, writable: true, configurable: true });
    return value;
  };
  // Not on `inner` itself: a proxy may not replace the methods of a frozen object.
  const outer = Object.create(new Proxy(Object.create(inner) as Inner, { get })) as Inner;
  return outer;
}
