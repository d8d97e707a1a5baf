/**
 * Command lines. A benchmark declares its flags once, and that gives their parsing, their types and their help. A
 * flag is named by its option in kebab case, without a unit at the end: `heapBytes` is `--heap`.
 */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../src/base/any-error.ts';
import { readSize } from '../src/units/quantities.ts';
import { entryIn } from './paths.ts';

export class UsageError extends Error {}

/** As it would be typed. */
type Default = string | number;

export interface Flag<Value> {
  /** What follows it, such as `n`. A toggle takes nothing. */
  readonly takes?: string;
  readonly help: string;
  /** Is given every occurrence, or the default. Throws the end of a sentence that begins with the flag. */
  readonly read: (texts: readonly string[]) => Value;
  readonly usual?: Default | undefined;
  /** The default with `--quick`. */
  readonly quick?: Default | undefined;
  /** The defaults of other options when it is given. */
  readonly implies?: Readonly<Record<string, unknown>>;
  /** Options that must not be given with it. */
  readonly excludes?: readonly string[];
}

export type Flags = Readonly<Record<string, Flag<unknown>>>;
export type FlagsOf<Options> = { readonly [Key in keyof Options]: Flag<Options[Key]> };
export type OptionsOf<Own extends Flags> = { readonly [Key in keyof Own]: ReturnType<Own[Key]['read']> };

/** Declares flags of one kind of value. */
interface Kind<Value> {
  (help: string): Flag<Value | undefined>;
  (help: string, usual: Default, quick?: Default): Flag<Value>;
}

const HELP_COLUMN = 24;
const HELP_LINE = /\S.{0,94}(?=\s|$)/g;

/** The last occurrence counts. `parse` returns `undefined` for what the value cannot be. */
export function kind<Value>(takes: string, must: string, parse: (text: string) => Value | undefined): Kind<Value> {
  const read = (texts: readonly string[]): Value | undefined => {
    const given = texts.at(-1);
    if (given === undefined) return undefined;
    const value = parse(given);
    if (value === undefined) throw new Error(`must be ${must}, got ${JSON.stringify(given)}`);
    return value;
  };
  return ((help: string, usual?: Default, quick?: Default) => ({ takes, help, read, usual, quick })) as Kind<Value>;
}

export function numeric(must: string, isValid: (value: number) => boolean): Kind<number> {
  return kind('n', must, (given) => {
    const value = given.trim() === '' ? NaN : Number(given);
    return Number.isFinite(value) && isValid(value) ? value : undefined;
  });
}

export const count: Kind<number> = numeric('a positive integer', (value) => Number.isSafeInteger(value) && value > 0);
export const positive: Kind<number> = numeric('a positive number', (value) => value > 0);
export const nonNegative: Kind<number> = numeric('a non-negative number', (value) => value >= 0);
const whole = numeric('a non-negative integer', (value) => Number.isSafeInteger(value) && value >= 0);

export function sizeFrom(least: number, must: string): Kind<number> {
  return kind('size', must, (given) => {
    try {
      const bytes = given === '0' ? 0 : readSize(given);
      return bytes >= least ? bytes : undefined;
    } catch {
      return undefined;
    }
  });
}

export const size: Kind<number> = sizeFrom(0, 'a size such as 250MB');
export const path: Kind<string> = kind('path', 'a path', (given) => (given === '' ? undefined : resolve(given)));
export const checkout: Kind<string> = kind('dir', 'a built millrace checkout', (given) =>
  existsSync(entryIn(given)) ? resolve(given) : undefined,
);

export function text(takes: string, help: string): Flag<string | undefined> {
  return kind(takes, `a ${takes}`, (given) => (given === '' ? undefined : given))(help);
}

export function toggle(help: string): Flag<boolean> {
  return { help, read: (texts) => texts.length > 0 };
}

export function oneOf<const Name extends string>(all: readonly Name[]): Kind<Name> {
  return kind('name', `one of ${all.join(', ')}`, (given) => all.find((name) => name === given));
}

/** Several values, separated by commas or given in several flags. */
export function listOf<Value>(flag: Flag<Value | undefined>): Flag<Value[]> {
  const items = (texts: readonly string[]): string[] => texts.flatMap((each) => each.split(',')).filter(Boolean);
  return { ...flag, takes: `${flag.takes},...`, read: (texts) => items(texts).map((item) => flag.read([item])!) };
}

/** By default all of them, and always in their own order. */
export function someOf<const Name extends string>(all: readonly Name[], help: string): Flag<Name[]> {
  const list = listOf(oneOf(all)(help, all.join(',')));
  return { ...list, read: (texts) => all.filter((name) => list.read(texts).includes(name)) };
}

/** Parts of names, for `chosen`. */
export function names(help: string): Flag<string[]> {
  return listOf(text('name', help));
}

/** The items whose name contains one of `parts`; all of them without parts. */
export function chosen<Item extends { readonly name: string }>(all: readonly Item[], parts: readonly string[]): Item[] {
  const found = all.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)));
  if (found.length > 0) return found;
  throw new UsageError(`nothing has ${parts.join(' or ')} in its name: ${all.map(({ name }) => name).join(', ')}`);
}

/** Of the benchmarks that guard against a noisy virtual machine. */
export const NOISE_FLAGS: Record<'repeats' | 'ballastBytes', Flag<number>> = {
  repeats: whole('repeat a round with over 5% steal time at most this often', 2, 0),
  ballastBytes: size('fill up to this much free memory before each run, so that all find it warm', '64GiB', 0),
};

function nameOf(key: string): string {
  return key.replace(/(Bytes|Seconds|Minutes)$/, '').replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** Throws a `UsageError` that says what is wrong. */
export function parseFlags<Own extends Flags>(flags: Own, args: readonly string[]): OptionsOf<Own> {
  const given = givenFlags(flags, args);
  const implied: Record<string, unknown> = {};
  for (const key of given.keys()) {
    const other = flags[key]!.excludes?.find((excluded) => given.has(excluded));
    if (other !== undefined) throw new UsageError(`--${nameOf(key)} must not be combined with --${nameOf(other)}`);
    Object.assign(implied, flags[key]!.implies);
  }
  const options = Object.entries(flags).map(([key, { read, usual, quick = usual }]) => {
    if (!given.has(key) && key in implied) return [key, implied[key]];
    const fallback = given.has('quick') ? quick : usual;
    try {
      return [key, read(given.get(key) ?? (fallback === undefined ? [] : [String(fallback)]))];
    } catch (error) {
      throw new UsageError(`--${nameOf(key)} ${messageOf(error)}`);
    }
  });
  return Object.fromEntries(options) as OptionsOf<Own>;
}

/** The occurrences of each flag that is there, by its option. */
function givenFlags(flags: Flags, args: readonly string[]): Map<string, string[]> {
  const options = Object.entries(flags).map(
    ([key, { takes }]) => [nameOf(key), { type: takes === undefined ? 'boolean' : 'string', multiple: true }] as const,
  );
  try {
    const { values } = parseArgs({ args: [...args], options: Object.fromEntries(options) });
    const keys = Object.keys(flags).filter((key) => nameOf(key) in values);
    return new Map(keys.map((key) => [key, values[nameOf(key)]!.map(String)]));
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

export function helpOf(flags: Flags): string {
  const lines = Object.entries(flags).map(([key, { takes, help, usual, quick }]) => {
    const defaults = usual === undefined ? '' : ` (default ${usual}${quick === undefined ? '' : `, quick ${quick}`})`;
    const flag = `  --${nameOf(key)}${takes === undefined ? '' : ` <${takes}>`} `.padEnd(HELP_COLUMN);
    return `${flag}${(help + defaults).match(HELP_LINE)!.join('\n'.padEnd(HELP_COLUMN + 1))}\n`;
  });
  return lines.join('');
}
