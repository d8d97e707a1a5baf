/** 0.5.0 passed no record to `backoff`, so the third parameter of that function may mean something else. */

type Backoff = (attempt: number, error: unknown, record?: unknown) => number | false;

/** What code that expects a record may look for in vain. */
const OPTIONAL: ReadonlySet<string> = new Set(['stream', 'position', 'toJSON', 'then']);

export function isDelay(delay: number | false): boolean {
  return delay === false || (Number.isFinite(delay) && delay >= 0);
}

/** Asks again without the record if that does not fit. */
export function askBackoff(backoff: Backoff, attempt: number, error: unknown, record: unknown): number | false {
  const strangeNames: PropertyKey[] = [];
  const get = (target: object, name: string | symbol): unknown => {
    const isStrange = typeof name === 'string' ? !(name in target || OPTIONAL.has(name)) : name === Symbol.toPrimitive;
    if (isStrange) strangeNames.push(name);
    return Reflect.get(target, name);
  };
  // The length of a function ends before its first default. That of a mock or a wrapper is 0.
  const mayHaveDefault = backoff.length === 1 || backoff.length === 2;
  const without = (): number | false | undefined => {
    try {
      return backoff(attempt, error);
    } catch {
      return undefined;
    }
  };
  try {
    const delay = backoff(attempt, error, mayHaveDefault ? new Proxy(record as object, { get }) : record);
    return isDelay(delay) && strangeNames.length === 0 ? delay : (without() ?? delay);
  } catch (thrown) {
    const delay = mayHaveDefault && thrown !== error ? without() : undefined;
    if (delay === undefined) throw thrown;
    return delay;
  }
}
