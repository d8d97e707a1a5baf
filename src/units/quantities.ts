/**
 * Sizes and durations as people type them, for the library, commands and HTTP alike. What is refused throws
 * `ERR_MILLRACE_INVALID_ARGUMENT` with the fix alone: the caller knows where the text came from, and quotes it.
 */
import { invalid } from '../errors/argument-checks.ts';

/** In milliseconds, as they are printed. */
export const DURATION_UNITS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** In bytes, as they are printed. */
export const BYTE_UNITS: Readonly<Record<string, number>> = {
  kB: 1e3,
  KiB: 2 ** 10,
  MB: 1e6,
  MiB: 2 ** 20,
  GB: 1e9,
  GiB: 2 ** 30,
  TB: 1e12,
  TiB: 2 ** 40,
};

type Spellings = readonly (readonly [pattern: RegExp, length: number])[];

const { s: SECOND, m: MINUTE, h: HOUR, d: DAY } = DURATION_UNITS;

const DURATIONS: Spellings = [
  [/^(ms|msecs?|millis|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, SECOND],
  [/^(m|mins?|minutes?)$/i, MINUTE],
  [/^(h|hrs?|hours?)$/i, HOUR],
  [/^(d|days?)$/i, DAY],
  [/^(w|wks?|weeks?)$/i, 7 * DAY],
];

const PREFIXES = ['kilo', 'mega', 'giga', 'tera', 'peta'] as const;
const SIZES: Spellings = [
  [/^(b|bytes?)?$/i, 1],
  ...PREFIXES.flatMap((prefix, index): Spellings => [
    [new RegExp(`^(${prefix.charAt(0)}b|${prefix}bytes?)$`, 'i'), 1_000 ** (index + 1)],
    [new RegExp(`^(${prefix.charAt(0)}ib?|${prefix.slice(0, 2)}bibytes?)$`, 'i'), 1_024 ** (index + 1)],
  ]),
];

const SIZE_HELP = 'use a positive number of bytes, or a number with a unit, such as 10GiB, 500MB or 1.5GB';
const DURATION_HELP = 'use a positive number with the unit ms, s, m, h, d or w, such as 7d, 1.5h or 1h30m';
const MONTHS_HELP = 'months and years vary in length: use days, such as 30d or 365d';
/** A number and the letters behind it. */
const TERM = /(\d*\.\d+|\d+)\s*([a-z]*)\s*/giy;
const ISO_TIME = ['h', 'm', 's'].map((unit) => String.raw`(?:(\d+(?:[.,]\d+)?)${unit})?`).join('');
const ISO_DATE = ['y', 'm', 'w', 'd'].map((unit) => String.raw`(?:(\d+)${unit})?`).join('');
const ISO_DURATION = new RegExp(`^p(?=.)${ISO_DATE}(?:t(?=.)${ISO_TIME})?$`, 'i');
const LENGTH_MAX = 100;
/** As bytes, less is hardly a retention; as megabytes or gigabytes it is. */
const BARE_BYTES_MIN = 1e6;

interface Term {
  readonly amount: string;
  readonly unit: string;
}

/** `1.5GB`, `10 MiB`, `1gb` or a bare number, in bytes: at least 1. */
export function readSize(text: string): number {
  const [term, ...others] = termsOf(text, SIZE_HELP);
  if (term === undefined || others.length > 0) throw invalid(SIZE_HELP);
  if (/^[kmgtp]$/i.test(term.unit)) {
    const start = term.amount + term.unit.toUpperCase();
    throw invalid(`the unit is ambiguous: use ${start}B for powers of 1000, or ${start}iB for powers of 1024`);
  }
  return inRange(product(term, lengthOf(term, SIZES, SIZE_HELP), SIZE_HELP), 1, SIZE_HELP);
}

/** `7d`, `1.5h`, `90 min`, `1h30m` or `P7D`, in milliseconds: at least `least`. Only 0 needs no unit. */
export function readDuration(text: string, least: number = 1): number {
  if (text === '0') return inRange(0, least, DURATION_HELP);
  if (/^\s*p/i.test(text)) return inRange(isoDuration(text.trim()), least, DURATION_HELP);
  let total = 0;
  let previous = Infinity;
  for (const term of termsOf(text, DURATION_HELP)) {
    const { amount, unit } = term;
    if (unit === 'M' && previous !== HOUR) {
      throw invalid(`M could be minutes or months: use ${amount}m for minutes, or days, such as 30d`);
    }
    if (/^(mos?|mons?|months?|y|yrs?|years?)$/i.test(unit)) throw invalid(MONTHS_HELP);
    const length = lengthOf(term, DURATIONS, DURATION_HELP);
    if (length >= previous) throw invalid(DURATION_HELP);
    total += product(term, length, DURATION_HELP);
    previous = length;
  }
  return inRange(total, least, DURATION_HELP);
}

function isoDuration(text: string): number {
  const [, years, months, ...amounts] = (text.length <= LENGTH_MAX && ISO_DURATION.exec(text)) || [];
  if (amounts.length === 0) throw invalid(DURATION_HELP);
  if (Number(years) > 0 || Number(months) > 0) throw invalid(MONTHS_HELP);
  return [7 * DAY, DAY, HOUR, MINUTE, SECOND].reduce((total, length, index) => {
    const term = { amount: amounts[index]?.replace(',', '.') ?? '0', unit: 'ms' };
    return total + product(term, length, DURATION_HELP);
  }, 0);
}

/** A value of at least 1 as options take it, in the largest of `units` that leaves no rest: `90s`, `10GiB`. */
export function inUnits(value: number, units: Readonly<Record<string, number>>): string {
  const [unit, length] = Object.entries(units).findLast(([, each]) => value % each === 0) ?? ['B', 1];
  return `${value / length}${unit}`;
}

/** Whether the text takes a limit away. A limit that is not set is printed as `unlimited` or `off`. */
export function isNoLimit(text: string): boolean {
  return /^(none|unlimited|off)$/i.test(text);
}

/** As `readSize`, for a retention limit. A forgotten unit would remove records there, so a small number needs one. */
export function readSizeLimit(text: string): number {
  const size = readSize(text);
  if (size >= BARE_BYTES_MIN || /[a-z]/i.test(text)) return size;
  throw invalid(`write the unit, as in ${size}B, ${size}MB or ${size}GB`);
}

function termsOf(text: string, help: string): Term[] {
  if (text.length > LENGTH_MAX) throw invalid(help);
  if (/\d,\d/.test(text)) {
    throw invalid('a comma is ambiguous: use a point for fractions and nothing for thousands, as in 1.5 or 1500');
  }
  const trimmed = text.trim();
  const matches = [...trimmed.matchAll(TERM)];
  if (trimmed === '' || matches.map(([all]) => all).join('') !== trimmed) throw invalid(help);
  return matches.map(([, amount = '', unit = '']) => ({ amount, unit }));
}

function lengthOf({ unit }: Term, spellings: Spellings, help: string): number {
  const found = spellings.find(([pattern]) => pattern.test(unit));
  if (found === undefined) throw invalid(help);
  return found[1];
}

/** Rounded down, and in integers: as floating-point numbers, 4.1 times a million is less than 4,100,000. */
function product({ amount, unit }: Term, length: number, help: string): number {
  const [whole = '', fraction = ''] = amount.split('.');
  // Who writes a fraction has a larger unit in mind.
  if (unit === '' && fraction !== '') throw invalid(help);
  return Number((BigInt(whole + fraction) * BigInt(length)) / 10n ** BigInt(fraction.length));
}

function inRange(value: number, least: number, help: string): number {
  if (!Number.isSafeInteger(value)) throw invalid(`it is too large: ${help}`);
  if (value < least) throw invalid(help);
  return value;
}
