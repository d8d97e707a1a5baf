/** Every call that takes options refuses those it does not know: a misspelt one must not be lost in silence. */
import { invalid, isPlainObject } from './argument-checks.ts';
import { nearestName } from './spelling.ts';

/**
 * Throws `ERR_MILLRACE_INVALID_ARGUMENT` unless `options` is an object with these names and no others. `subject` is who
 * takes them; `prefix` says inside which option they are.
 */
export function checkOptionNames(
  options: unknown,
  names: ReadonlySet<string>,
  subject: string,
  prefix = '',
): asserts options is object {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    const what = prefix === '' ? subject : `${subject}: ${prefix.slice(0, -1)}`;
    throw invalid(`${what} expects an options object, not ${nameOf(options)}`);
  }
  for (const name in options) {
    if (names.has(name)) continue;
    throw invalid(`${subject} has no option ${prefix}${name}: ${rightSpelling(name, names, prefix)}`);
  }
}

/** What to write instead of the unknown option `given`: the nearest of `names`, or else all of them. */
export function rightSpelling(given: string, names: ReadonlySet<string>, prefix = ''): string {
  const nearest = nearestName(given, names);
  if (nearest !== undefined) return `write ${prefix}${nearest}`;
  return `valid options are ${[...names].map((name) => prefix + name).join(', ')}`;
}

/**
 * For a call without options whose result one could be meant to change. `surplus` is what follows its arguments: `map`
 * and `forEach` pass other things there than plain objects.
 */
export function refuseOptions(subject: string, surplus: unknown): void {
  if (!isPlainObject(surplus)) return;
  const [name] = Object.entries(surplus).find(([, value]) => value !== undefined) ?? [];
  if (name !== undefined) throw invalid(`${subject} takes no options: remove option ${name}`);
}

/** As `{ ...options }`, but keeps those of `names` that are inherited, as the getters of a class are. */
export function copyOptions<T extends object>(options: T, names: Iterable<string>): T {
  const copy = { ...options };
  for (const name of names as Iterable<keyof T>) {
    if (name in options && !(name in copy)) copy[name] = options[name];
  }
  return copy;
}

/** Never the value, which may be secret. */
function nameOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'an array' : `a value of type ${typeof value}`;
}
