/**
 * Times, durations, sizes and paths in the forms in which programs have them. Each conversion returns a value of
 * another type as it is, so that the caller's own check of type and range refuses it.
 */
import { fileURLToPath } from 'node:url';
import { isDate } from 'node:util/types';

import { messageOf } from '../base/any-error.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { readDuration, readSize } from './quantities.ts';

/** Milliseconds since the epoch, a `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type TimeInput =
  | number
  | Date
  | {
      /** The time. */
      readonly epochMilliseconds: number;
    };

/** A time, text such as `'2026-01-31T12:00:00Z'`, or `'1h'` or a `Temporal.Duration` for the time so long ago. */
export type BoundInput = TimeInput | DurationInput;

/** Milliseconds, text with a unit such as `'7d'`, or a `Temporal.Duration` without months and years. */
export type DurationInput =
  | number
  | string
  | {
      /** Identifies the class without the types of `Temporal`. */
      readonly [Symbol.toStringTag]: 'Temporal.Duration';
    };

/** Bytes, or text with a unit such as `'1GiB'`. */
export type SizeInput = number | string;

/** A path, or a `file:` URL. */
export type PathInput = string | URL;

const TIME_FORMS = 'a number of milliseconds, a Date or a Temporal.Instant';

/** What a function of this file makes of `Given`, of which it converts `Input` to `Output`. */
type Converted<Given, Input, Output> = Output | Exclude<Given, Input>;

/** In milliseconds since the epoch. */
export function toTimestamp<T>(value: T): Converted<T, TimeInput, number> {
  if (typeof value !== 'object' || value === null) return value as number;
  if (isDate(value)) return value.getTime();
  return ('epochMilliseconds' in value ? value.epochMilliseconds : value) as number;
}

/** As `toTimestamp`, but throws `ERR_MILLRACE_INVALID_ARGUMENT` for what is no time. */
export function timestampOf(timestamp: unknown, name: string = 'timestamp', forms: string = TIME_FORMS): number {
  const milliseconds = toTimestamp(timestamp);
  if (typeof milliseconds === 'number' && Number.isFinite(milliseconds)) return milliseconds;
  const given = isDate(timestamp) ? 'an invalid date' : shown(timestamp);
  throw invalid(`${name} must be ${forms}, not ${given}`);
}

/** Whether it is text, or a `Temporal.Duration`, which is read as its text. */
export function isTextual(value: unknown): value is Exclude<DurationInput, number> {
  if (typeof value !== 'object') return typeof value === 'string';
  return Object.prototype.toString.call(value) === '[object Temporal.Duration]';
}

/** In whole milliseconds. `name` is the option's. */
export function toMilliseconds<T>(name: string, value: T): Converted<T, DurationInput, number> {
  return isTextual(value) ? read(name, String(value), (text) => readDuration(text, 0)) : (value as number);
}

/** In bytes. `name` is the option's. */
export function toBytes<T>(name: string, value: T): Converted<T, SizeInput, number> {
  return typeof value === 'string' ? read(name, value, readSize) : (value as number);
}

/** Takes the text of a file URL too, as `import.meta.resolve` returns it. */
export function toPath<T>(name: string, value: T): Converted<T, PathInput, string> {
  const text: unknown = value instanceof URL ? value.href : value;
  if (typeof text !== 'string' || !text.startsWith('file://')) return text as string;
  try {
    return fileURLToPath(text);
  } catch (error) {
    throw invalid(`${name} is no URL of a local file: ${messageOf(error)}`);
  }
}

/** Digits alone are refused, because they usually come from a variable whose unit nobody has checked. */
function read(name: string, text: string, parse: (text: string) => number): number {
  try {
    if (!/[a-z]/i.test(text)) throw invalid('pass a number, or write the unit');
    return parse(text);
  } catch (error) {
    throw invalid(`option ${name} cannot be ${shown(text)}: ${messageOf(error)}`);
  }
}
