/**
 * The time in a field of a JSON line. Unlike a date that a user types, it is stored, so nothing is guessed and nothing
 * depends on the time zone of the process.
 */
import { invalid } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { quote } from '../errors/quote.ts';
import { DATE_ORDERS, type DateOrder, reasonOf } from '../units/calendar-day.ts';
import { readExactDate } from '../units/dates.ts';
import type { OptionNames } from './input-forms.ts';
import type { ValueReader } from './json-field.ts';
import { QUOTE } from './json-scanner.ts';
import { stringBytes } from './json-values.ts';

export type TimestampUnit = 's' | 'ms' | 'us' | 'ns';

export const TIMESTAMP_UNITS: readonly TimestampUnit[] = ['s', 'ms', 'us', 'ns'];

export interface EventTimeOptions {
  /** Nobody reads the problems, so they need no advice, which takes three more attempts at a date. */
  readonly isQuiet?: boolean;
  /** Of numbers, which are refused without it. */
  readonly timestampUnit?: TimestampUnit | undefined;
  /** Of dates such as `01/02/2016` and `20160201`, which are refused without it. */
  readonly dateOrder?: DateOrder | undefined;
  readonly names: OptionNames;
}

/** The power of ten that makes milliseconds of each. */
export const POWERS: Readonly<Record<TimestampUnit, number>> = { s: 3, ms: 0, us: -3, ns: -6 };
const TEXT_BYTES_MAX = 200;
const EARLIEST: number = Date.parse('0000-01-01T00:00:00Z');
const LATEST: number = Date.parse('9999-12-31T23:59:59.999Z');
/** Every date has one, and looking for it is far quicker than trying each form. */
const DIGIT = /\d/;
const DIGITS = /^(\d{8})(?:(\d\d)(?:(\d\d)(?:(\d\d)(?:\.?(\d{3})|\.(\d+))?)?)?)?$/;
const NUMBER = /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,3}))?$/i;
const CLOCK = String.raw`(\d\d):?([0-5]\d)(?::?([0-5]\d|60)(?:[.,](\d+))?)?`;
/** Java and Temporal add the name of the zone in brackets. */
const ZONE = String.raw`(z|utc|gmt|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)(?:\[[\w/+-]+\])?`;
const ISO = new RegExp(String.raw`^(\d{4})-?(\d\d)-?(\d\d)(?:[t ]${CLOCK}(?: ?${ZONE})?)?$`, 'i');
const INSTANT = /^([\d-]+[t ][\d:.,]+(?:z|[+-][\d:]+))(?:\[[^[\]]+\])*$/i;
/** A time without seconds, and a minus before what may be a later time. */
const PERIOD = /([ t])(\d\d?):(\d\d) ?-(\d\d):(\d\d)$/i;
const ZONE_WEST_MINUTES_MAX: number = 12 * 60;
const FORMS = 'must be an ISO 8601 date such as 2026-01-31T12:00:00Z, another unambiguous date, or a number since 1970';

/** Gives milliseconds since 1970, rounded down. A time without a zone is UTC. */
export function eventTimeReader(options: EventTimeOptions): ValueReader<number> {
  const { timestampUnit, dateOrder, names } = options;
  if (dateOrder === 'ymd' && timestampUnit !== undefined) {
    throw invalid(`${names.order} ymd reads numbers as dates, and must not be combined with ${names.unit}`);
  }
  return (json, start, end) => {
    if (end - start > TEXT_BYTES_MAX) return `${FORMS}, not a value of ${end - start} bytes`;
    const text = textOf(json, start, end);
    const number = NUMBER.exec(text);
    if (number !== null) return timeOfNumber(number, options);
    if (options.isQuiet === true && !DIGIT.test(text)) return FORMS;
    const time = dateOrProblem(text, dateOrder);
    if (typeof time === 'string')
      return options.isQuiet === true ? time : time + orderAdvice(text, dateOrder, names.order);
    if (!mayBePeriod(text)) return time;
    return `is ${quote(text)}, which may be a period: give only its start, or add seconds to a time with an offset`;
  };
}

function timeOfNumber(parts: RegExpExecArray, { timestampUnit, dateOrder, names }: EventTimeOptions): number | string {
  const [text] = parts;
  if (dateOrder === 'ymd') return dateInDigits(text) ?? `is ${text}, which is no date such as 20260131 or 202601311200`;
  if (timestampUnit === undefined) {
    const units = `${names.unit} to s, ms, us or ns`;
    const date = /^(?:18|19|20)/.test(text) ? dateInDigits(text) : undefined;
    if (date === undefined) return `is the number ${text}: set ${units}`;
    const order = `${names.order}${names.order.startsWith('-') ? ' ' : '='}ymd`;
    const instant = new Date(date).toISOString();
    return `is ${text}: add ${order} if that is ${instant}, or set ${units} if it counts from 1970`;
  }
  const time = epochTime(parts, timestampUnit);
  if (time >= EARLIEST && time <= LATEST) return time;
  return `is ${text} ${timestampUnit}, which is outside the years 0 to 9999: check ${names.unit}`;
}

/** Of year, month and day, with hours, minutes, seconds and their fraction as far as they go. */
function dateInDigits(text: string): number | undefined {
  const [, day, hours = '00', minutes = '00', seconds = '00', short = '0', fraction = short] = DIGITS.exec(text) ?? [];
  const parts = ISO.exec(`${day}T${hours}${minutes}${seconds}.${fraction}`);
  return parts === null ? undefined : isoTime(parts);
}

/** Whether the offset may be the end of a period. Behind the T of ISO 8601, one that a zone has is not doubted. */
function mayBePeriod(text: string): boolean {
  const parts = PERIOD.exec(text);
  if (parts === null) return false;
  const end = 60 * Number(parts[4]) + Number(parts[5]);
  return end > 60 * Number(parts[2]) + Number(parts[3]) && (end > ZONE_WEST_MINUTES_MAX || parts[1] === ' ');
}

/** For a text that was refused. Names the option only if it would help. */
function orderAdvice(text: string, given: DateOrder | undefined, option: string): string {
  const fitting = DATE_ORDERS.filter((order) => typeof dateOrProblem(text, order) !== 'string');
  if (fitting.length === 0) return '';
  return given === undefined ? `: set ${option} to ${fitting.join(' or ')}` : `: check ${option}, which is ${given}`;
}

/** ISO 8601 is the usual form, and takes one pattern instead of a dozen. */
function dateOrProblem(text: string, order: DateOrder | undefined): number | string {
  const parts = ISO.exec(text);
  if (parts !== null) return isoTime(parts) ?? `is ${quote(text)}, but there is no such date or time`;
  try {
    const timestamp = readExactDate(text, order);
    const isInRange = timestamp >= EARLIEST && timestamp <= LATEST;
    return isInRange ? timestamp : `is ${quote(text)}, which is outside the years 0 to 9999`;
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    const reason = reasonOf(error);
    return `${FORMS}, not ${quote(text)}${reason === undefined ? '' : `: ${reason}`}`;
  }
}

/** Of an ISO 8601 time with `Z` or an offset. `NaN` for any other text. */
export function instantOf(text: string): number {
  const parts = ISO.exec(INSTANT.exec(text)?.[1] ?? '');
  return (parts && isoTime(parts)) ?? NaN;
}

export function textOf(json: Buffer, start: number, end: number): string {
  if (json[start] !== QUOTE) return json.toString('utf8', start, end);
  const written = json.toString('utf8', start + 1, end - 1);
  return (written.includes('\\') ? (stringBytes(json, start, end)?.toString() ?? written) : written).trim();
}

/** Moves the decimal point in the text: arithmetic would round nanoseconds, and make 1,000 ms of 1.001 s. */
function epochTime(parts: RegExpExecArray, unit: TimestampUnit): number {
  const [, sign, whole = '', fraction = '', exponent = 0] = parts;
  const digits = whole + fraction;
  const point = Math.max(0, whole.length + Number(exponent) + POWERS[unit]);
  const size = Number(digits.slice(0, point).padEnd(point, '0'));
  return sign === '' ? size : 0 - size - Math.sign(Number(digits.slice(point)));
}

/** A leap second counts as the second behind it, as in Unix time. */
function isoTime(parts: RegExpExecArray): number | undefined {
  const [, year, month, day, hours = 0, minutes = 0, seconds = 0, fraction = ''] = parts;
  const date = new Date(0);
  const midnight = date.setUTCFullYear(Number(year), Number(month) - 1, Number(day));
  const inHour = 1_000 * (60 * Number(minutes) + Number(seconds)) + Number(fraction.slice(0, 3).padEnd(3, '0'));
  if (date.getUTCMonth() !== Number(month) - 1 || Number(hours) > (inHour === 0 ? 24 : 23)) return undefined;
  return midnight + 60_000 * (60 * Number(hours) - minutesEastOf(parts)) + inHour;
}

function minutesEastOf({ 9: sign, 10: hours = '0', 11: minutes = '0' }: RegExpExecArray): number {
  return (sign === '-' ? -1 : 1) * (60 * Number(hours) + Number(minutes));
}
