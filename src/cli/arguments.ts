/** Arguments as typed values. What cannot be one is a usage error that says what can. */
import { InvalidArgumentError } from 'commander';
import { isDirectoryPath } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { Compression } from '../record/stream-config.ts';
import { checkStreamName } from '../stream/name.ts';
import { checkReference } from '../tracking/reference.ts';
import type { ReadFrom } from '../read/read-options.ts';
import { usageError } from './failure.ts';
import { BYTE_UNITS, DURATION_UNITS, time } from './text.ts';

const PLACES: ReadonlySet<string> = new Set(['first', 'last', 'next']);
const FROM_HELP = 'Use first, last, next, an offset such as 42, or @ and a time such as @2026-01-31T12:00:00Z.';
const PORT_MAX = 65_535;
const WHOLE = /^\d+$/;
/** Fewer milliseconds are of 1973 or earlier: somebody has a number of seconds in hand, or a year. */
const SECONDS_BELOW = 1e11;

export function parseDirectory(text: string): string {
  if (text === '' || text.includes('\0')) throw new InvalidArgumentError('Use a directory path.');
  if (isDirectoryPath(text)) return text;
  // An error of the argument would repeat it, and a URL may hold a password.
  throw usageError(
    '<dir> must be a directory path, not a URL: use --coordinator for a database and --objects for a bucket',
  );
}

export function parseStreamName(text: string): string {
  checked(() => checkStreamName(text));
  return text;
}

/** Name of a consumer. */
export function parseReference(text: string): string {
  checked(() => checkReference(text));
  return text;
}

export interface StoredOffset {
  readonly reference: string;
  readonly offset: number;
}

/** A consumer, `=` and an offset. The last `=` counts: names may hold others. */
export function parseStoredOffset(text: string): StoredOffset {
  const equals = text.lastIndexOf('=');
  if (equals < 1) throw new InvalidArgumentError('Use consumer=offset, such as billing=41.');
  return { reference: parseReference(text.slice(0, equals)), offset: parseOffset(text.slice(equals + 1)) };
}

export function parseOffset(text: string): number {
  const offset = wholeNumber(text);
  if (offset === undefined) throw new InvalidArgumentError('Use an offset: a non-negative integer.');
  return offset;
}

export function parsePositive(text: string): number {
  const value = wholeNumber(text);
  if (value === undefined || value < 1) throw new InvalidArgumentError('Use a positive integer.');
  return value;
}

/** Milliseconds. */
export function parseDuration(text: string): number {
  return scaled(
    text,
    DURATION_UNITS,
    'Use a positive number of milliseconds, or a number with ms, s, m, h or d, such as 7d.',
  );
}

export function parseBytes(text: string): number {
  return scaled(text, BYTE_UNITS, 'Use a positive number of bytes, or a number with a unit, such as 10GiB or 500MB.');
}

/** `first`, `last`, `next`, an offset, or `@` and milliseconds since the epoch or a date. */
export function parseFrom(text: string): ReadFrom {
  if (PLACES.has(text)) return text as ReadFrom;
  if (text.startsWith('@')) return { timestamp: parseTime(text.slice(1)) };
  const offset = wholeNumber(text);
  if (offset === undefined) throw new InvalidArgumentError(FROM_HELP);
  return offset;
}

export function parseLimit(text: string): number {
  const limit = wholeNumber(text);
  if (limit === undefined) throw new InvalidArgumentError('Use a non-negative integer.');
  return limit;
}

/** 0 stands for any that is free. */
export function parsePort(text: string): number {
  const port = wholeNumber(text);
  if (port === undefined || port > PORT_MAX) throw new InvalidArgumentError(`Use an integer from 0 to ${PORT_MAX}.`);
  return port;
}

export function parseCompression(text: string): Compression {
  if (text === 'lz4' || text === 'none') return text;
  throw new InvalidArgumentError('Use lz4 or none.');
}

/** Digits are milliseconds, as every `timestamp` that millrace prints; anything else is a date. */
function parseTime(text: string): number {
  const timestamp = wholeNumber(text) ?? Date.parse(text);
  if (Number.isNaN(timestamp)) throw new InvalidArgumentError(FROM_HELP);
  if (timestamp > 0 && timestamp < SECONDS_BELOW && WHOLE.test(text)) {
    throw new InvalidArgumentError(`It would be ${time(timestamp)}: use milliseconds, or a date such as @2026-01-31.`);
  }
  return timestamp;
}

function wholeNumber(text: string): number | undefined {
  const value = Number(text);
  return WHOLE.test(text) && Number.isSafeInteger(value) ? value : undefined;
}

/** A whole number, alone or with one of `units` behind it. */
function scaled(text: string, units: Readonly<Record<string, number>>, help: string): number {
  const unit = Object.keys(units).find((name) => WHOLE.test(text.slice(0, -name.length)) && text.endsWith(name));
  const count = wholeNumber(unit === undefined ? text : text.slice(0, -unit.length));
  const value = (count ?? 0) * (unit === undefined ? 1 : (units[unit] as number));
  if (value < 1 || !Number.isSafeInteger(value)) throw new InvalidArgumentError(help);
  return value;
}

/** What the library refuses is a usage error here. */
function checked(check: () => void): void {
  try {
    check();
  } catch (error) {
    throw isMillraceError(error) ? new InvalidArgumentError(sentence(error.message)) : error;
  }
}

function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}
