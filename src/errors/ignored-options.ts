/** Options that a call accepts without effect. Programs that pass them keep working, and get a process warning. */
import { warn } from './warnings.ts';

/** Option names come from callers, and may be made of data. */
const WARNINGS_MAX = 100;

const warned = new Set<string>();

/** Warns once in a thread for each `option`, which also says whose it is. `advice` says why, or what to do. */
export function warnIgnored(option: string, advice: string): void {
  if (warned.has(option) || warned.size >= WARNINGS_MAX) return;
  warned.add(option);
  warn('MILLRACE_IGNORED_OPTION', `millrace ignores ${option}: ${advice}`);
}

/** Warns if `surplus`, an argument that `subject` does not take, is an options object. `map` passes other things. */
export function warnOfSurplus(
  subject: string,
  surplus: unknown,
  advice: string = 'the call takes no options there',
): void {
  if (typeof surplus !== 'object' || surplus === null || Object.getPrototypeOf(surplus) !== Object.prototype) return;
  for (const [name, value] of Object.entries(surplus)) {
    if (value !== undefined) warnIgnored(`option ${name} of ${subject}()`, advice);
  }
}

/** Makes methods without optional parameters warn of an options object that follows their arguments. */
export function takeNoOptions<T extends object>(subject: string, prototype: T, names: (keyof T & string)[]): void {
  for (const name of names) {
    const method = prototype[name] as (...given: unknown[]) => unknown;
    const { length } = method;
    const value = function (this: T, ...given: unknown[]): unknown {
      if (given.length > length) warnOfSurplus(`${subject}.${name}`, given[length]);
      return method.apply(this, given);
    };
    Object.defineProperties(value, { name: { value: name }, length: { value: length } });
    Object.defineProperty(prototype, name, { value });
  }
}
