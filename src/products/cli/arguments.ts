/** Arguments as typed values. What cannot be one is a usage error that says what can. */
import { InvalidArgumentError } from 'commander';
import { flat } from '../../base/write-text.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Compression, StreamMetadata } from '../../index.ts';
import { checkRecordLimits, checkReference, checkStreamName, metadataText } from '../../internal.ts';
import { isExactNumber } from '../../text/exact-number.ts';
import type { LineHeaders } from '../../text/json-content.ts';
import { type End, type Place, readEnd, readPlace, readTime, type Time } from '../../units/place.ts';
import { DURATION_UNITS, readDuration, readSize } from '../../units/quantities.ts';
import { toPath } from '../../units/values.ts';

const PORT_MAX = 65_535;
const WHOLE = /^\d+$/;
/** The tokens of valid JSON that can hold digits. */
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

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

/** `before` and one more: a name, and `=` and a value unless that is null. The first `=` counts. */
export function parseHeader(text: string, before: LineHeaders = []): LineHeaders {
  const equals = text.indexOf('=');
  if (text === '' || equals === 0) throw new InvalidArgumentError('Use name=value, such as source=import.');
  const header: LineHeaders[number] =
    equals < 0 ? [text, null] : [text.slice(0, equals), Buffer.from(flat(text.slice(equals + 1)))];
  const headers = [...before, header];
  checked(() => checkRecordLimits({ value: null, headers }, Infinity));
  return headers;
}

/** `none` and `null` are the empty object, which clears it. */
export function parseMetadata(text: string): StreamMetadata {
  if (text === 'none' || text.trim() === 'null') return {};
  const metadata = jsonObject(text);
  if (metadata === undefined) throw new InvalidArgumentError(`Use a JSON object, such as '{"owner":"billing"}'.`);
  checked(() => metadataText(metadata));
  const rounded = text.match(STRING_OR_NUMBER)?.find((token) => !token.startsWith('"') && !isExactNumber(token));
  if (rounded !== undefined) throw new InvalidArgumentError(`${rounded} would be rounded: make it a string.`);
  return metadata;
}

function jsonObject(text: string): StreamMetadata | undefined {
  try {
    return text.trimStart().startsWith('{') ? (JSON.parse(text) as StreamMetadata) : undefined;
  } catch {
    return undefined;
  }
}

export const parseOffset: ParseNumber = integer('Use an offset: a non-negative integer.');
export const parseLimit: ParseNumber = integer('Use a non-negative integer.');
export const parsePositive: ParseNumber = integer('Use a positive integer.', 1);
export const parseLine: ParseNumber = integer('Use the number of a line, counted from 1.', 1);
/** 0 stands for any that is free. */
export const parsePort: ParseNumber = integer(`Use an integer from 0 to ${PORT_MAX}.`, 0, PORT_MAX);

type ParseNumber = (text: string) => number;

function integer(advice: string, least: number = 0, most: number = Infinity): ParseNumber {
  return (text) => {
    const value = wholeNumber(text);
    if (value === undefined || value < least || value > most) throw new InvalidArgumentError(advice);
    return value;
  };
}

/** Milliseconds. */
export function parseDuration(text: string): number {
  return checked(() => readDuration(text));
}

/** A duration from 0 to what a timer can wait, or `infinity`. */
export function parseTimeout(text: string): number {
  if (text.toLowerCase() === 'infinity') return Infinity;
  const timeout = checked(() => readDuration(text, 0));
  if (timeout < 2 ** 31) return timeout;
  throw new InvalidArgumentError('Use at most 24 days, or "infinity".');
}

/** Whole seconds, from 0, for an option whose bare numbers are seconds. */
export function parseSeconds(text: string): number {
  const seconds = /^[\d\s.]*$/.test(text) ? wholeNumber(text) : checked(() => readDuration(text, 0)) / DURATION_UNITS.s;
  if (seconds !== undefined && Number.isInteger(seconds)) return seconds;
  throw new InvalidArgumentError('Use whole seconds, such as 30, 90s or 5m.');
}

export function parsePositiveSeconds(text: string): number {
  const seconds = parseSeconds(text);
  if (seconds === 0) throw new InvalidArgumentError('Use at least 1 second.');
  return seconds;
}

export function parseBytes(text: string): number {
  return checked(() => readSize(text));
}

/** `first`, `last`, `next`, an offset, or `@` and milliseconds since the epoch or a date. */
export function parseFrom(text: string): Place {
  return checked(() => readPlace(text));
}

export function parseTo(text: string): End {
  return checked(() => readEnd(text));
}

/** Milliseconds since the epoch or a date, with or without `@`. */
export function parseTime(text: string): Time {
  return checked(() => readTime(text));
}

/** A path, or a file URL. */
export function parsePath(text: string): string {
  return checked(() => toPath('it', text));
}

export function parseCompression(text: string): Compression {
  if (text === 'zstd' || text === 'lz4' || text === 'none') return text;
  throw new InvalidArgumentError('Use zstd, lz4 or none.');
}

function wholeNumber(text: string): number | undefined {
  const value = Number(text);
  return WHOLE.test(text) && Number.isSafeInteger(value) ? value : undefined;
}

/** What the library refuses is a usage error here. */
export function checked<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw isMillraceError(error) ? new InvalidArgumentError(sentence(error.message)) : error;
  }
}

function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}
