/** 0.5.0 passed no record to `backoff`, so the third parameter of that function may mean something else. */
import { isError } from '../../base/any-error.ts';

type Backoff = (attempt: number, error: unknown, record?: unknown) => number | false;

/** A third parameter whose default is a boolean, also minified. No proxy sees a test of it. */
const TAKES_FLAG = /^[^()=]*\([^(),]+,[^(),]+,\s*[\w$]+\s*=\s*(?:true|false|![01])\s*[,)]/;

export function isDelay(delay: number | false): boolean {
  return delay === false || (Number.isFinite(delay) && delay >= 0);
}

/** Asks again without the record if that does not fit. */
export function askBackoff(backoff: Backoff, attempt: number, error: unknown, record: unknown): number | false {
  if (TAKES_FLAG.test(String(backoff))) return backoff(attempt, error);
  const names: PropertyKey[] = [];
  const get = (target: object, name: PropertyKey): unknown => {
    names.push(name);
    return Reflect.get(target, name);
  };
  const isMistaken = (): boolean => names.length > 0 && !names.some((name) => Object.hasOwn(record as object, name));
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
    return isDelay(delay) && !isMistaken() ? delay : (without() ?? delay);
  } catch (thrown) {
    const isMisfit = isMistaken() || (names.length === 0 && isError(thrown) && thrown.name === 'TypeError');
    const delay = isMisfit && thrown !== error ? without() : undefined;
    if (delay === undefined) throw thrown;
    return delay;
  }
}
