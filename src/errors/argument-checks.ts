/**
 * Checks of what callers hand in, of whatever type it is: each throws `ERR_MILLRACE_INVALID_ARGUMENT` that names the
 * argument and its range.
 */
import { MillraceError } from './millrace-error.ts';

export function optional(name: string, value: number | undefined, least: number, most: number): number | undefined {
  return value === undefined ? undefined : whole(name, value, least, least, most);
}

export function whole(name: string, value: number | undefined, fallback: number, least: number, most: number): number {
  if (value === undefined) return fallback;
  if (!Number.isSafeInteger(value) || value < least || value > most) {
    throw invalid(`option ${name} must be an integer from ${least} to ${most}, not ${shown(value)}`);
  }
  return value;
}

export function flag(name: string, value: boolean | undefined): boolean {
  if (value === undefined) return false;
  if (typeof value !== 'boolean') throw invalid(`option ${name} must be true or false`);
  return value;
}

/** Of another realm, too: `instanceof` would refuse those. */
export function checkSignal(signal: unknown): asserts signal is AbortSignal | undefined {
  if (signal === undefined) return;
  const isSignal = typeof signal === 'object' && signal !== null && 'aborted' in signal && 'addEventListener' in signal;
  if (!isSignal) throw invalid('option signal must be an AbortSignal');
}

export function checkFunction(name: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'function') throw invalid(`option ${name} must be a function`);
}

/** Whether it is an object literal of any realm, or has no prototype. */
export function isPlainObject(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  return Reflect.getPrototypeOf(Reflect.getPrototypeOf(value) ?? Object.prototype) === null;
}

/** The beginning of a URL. One letter before the colon is a disk of Windows. */
const URL_START = /^[a-z][a-z\d+.-]+:\/\//i;

/** Whether `value` can be the path of a directory. A URL would become folders named after it, password and all. */
export function isDirectoryPath(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && !value.includes('\0') && !URL_START.test(value);
}

/** What is opened later, such as an object store: `what` says which, and how to come by one. */
export function checkComponent(what: string, value: unknown): void {
  if (typeof (value as { readonly open?: unknown } | null | undefined)?.open !== 'function') throw invalid(what);
}

/** What all long work takes: `signal` ends it, and `progress` is told of it. */
export function checkProgress({ signal, progress }: { readonly signal?: unknown; readonly progress?: unknown }): void {
  checkSignal(signal);
  checkFunction('progress', progress);
}

/** A value of any type, for messages: turning symbols and some objects into text throws. */
export function shown(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return JSON.stringify(value);
    case 'bigint':
      return `${value}n`;
    case 'function':
      return 'a function';
    case 'object':
      return value === null ? 'null' : Array.isArray(value) ? 'an array' : shownObject(value);
    default:
      return String(value);
  }
}

function shownObject(value: object): string {
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (type === 'RegExp') return 'a regular expression';
  return type.startsWith('Temporal.Plain') ? `a ${type}, which has no time zone` : 'an object';
}

/** The error for an argument that is wrong. */
export function invalid(message: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message);
}
