/**
 * The time in a field of a JSON line. Unlike a date that a user types, it is stored, so nothing is guessed and nothing
 * depends on the time zone of the process.
 */
import { isMillraceError } from '../errors/millrace-error.ts';
import { quote } from '../errors/quote.ts';
import { DATE_ORDERS, type DateOrder, reasonOf } from '../units/calendar-day.ts';
import { type ExactDate, readExactDate } from '../units/dates.ts';
import type { OptionNames, Warn } from './input-forms.ts';
import type { ValueReader } from './json-field.ts';
import { QUOTE } from './json-scanner.ts';
import { stringBytes } from './json-values.ts';

export type TimestampUnit = 's' | 'ms' | 'us' | 'ns';

export const TIMESTAMP_UNITS: readonly TimestampUnit[] = ['s', 'ms', 'us', 'ns'];

export interface EventTimeOptions {
  /** Of numbers, which are refused without it. */
  readonly timestampUnit?: TimestampUnit | undefined;
  /** Of dates such as `01/02/2016`, which are refused without it. */
  readonly dateOrder?: DateOrder | undefined;
  readonly names: OptionNames;
  /** A program appends the lines, so warnings say nothing of commands. */
  readonly isEmbedded?: boolean;
  readonly warn: Warn;
}

/** The power of ten that makes milliseconds of each. */
export const POWERS: Readonly<Record<TimestampUnit, number>> = { s: 3, ms: 0, us: -3, ns: -6 };
const TEXT_BYTES_MAX = 200;
const EARLIEST: number = Date.parse('0000-01-01T00:00:00Z');
const LATEST: number = Date.parse('9999-12-31T23:59:59.999Z');
/** Too small a unit puts every time of this century into 1970. */
const END_OF_1970: number = Date.UTC(1971, 0);
const NUMBER = /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,3}))?$/i;
const CLOCK = String.raw`(\d\d):?([0-5]\d)(?::?([0-5]\d|60)(?:[.,](\d+))?)?`;
/** Java and Temporal add the name of the zone in brackets. */
const ZONE = String.raw`(z|utc|gmt|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)(?:\[[\w/+-]+\])?`;
const ISO = new RegExp(String.raw`^(\d{4})-?(\d\d)-?(\d\d)(?:[t ]${CLOCK}(?: ?${ZONE})?)?$`, 'i');
/** A time without seconds, and a minus before what may be a later time. */
const PERIOD = /([ t])(\d\d?):(\d\d) ?-(\d\d):(\d\d)$/i;
const ZONE_WEST_MINUTES_MAX: number = 12 * 60;
const ZONE_EAST_MINUTES_MAX: number = 14 * 60;
const OFFSET = /(?::\d\d|[t ]\d{4,6})(?:[.,]\d+)? ?([+-])(\d\d):?(\d\d)?$/i;
const PERIOD_ADVICE = 'of a period, give only the start';
const FORMS = 'must be an ISO 8601 date such as 2026-01-31T12:00:00Z, another unambiguous date, or a number since 1970';
const LOCAL_FLAGS = ', although --since, --until, --from and --to read such a time as local';
const ASSUMPTIONS = {
  UTC: (instant: string, contrast: string) =>
    `has no time zone, and is read as UTC (${instant})${contrast}: add Z or an offset such as +01:00`,
  CST: () => 'is read as -06:00, as RFC 2822 defines CST: if it is the time of China, write +0800',
} as const;

/** Gives milliseconds since 1970, rounded down. Warns once of each kind of doubt. */
export function eventTimeReader(options: EventTimeOptions): ValueReader<number> {
  const { timestampUnit, dateOrder, names, warn } = options;
  const warned = { ofUnit: false, ofPeriod: false, ofOffset: false, UTC: false, CST: false };
  const ofNumber = (parts: RegExpExecArray, line: number): number | string => {
    if (timestampUnit === undefined) return `is the number ${parts[0]}: set ${names.unit} to s, ms, us or ns`;
    const time = epochTime(parts, timestampUnit);
    if (time < EARLIEST || time > LATEST) {
      return `is ${parts[0]} ${timestampUnit}, which is outside the years 0 to 9999: check ${names.unit}`;
    }
    if (time > 0 && time < END_OF_1970 && !warned.ofUnit) {
      warned.ofUnit = true;
      warn(`line ${line}: ${parts[0]} ${timestampUnit} is ${new Date(time).toISOString()}: check ${names.unit}`);
    }
    return time;
  };
  return (json, start, end, line) => {
    if (end - start > TEXT_BYTES_MAX) return `${FORMS}, not a value of ${end - start} bytes`;
    const text = textOf(json, start, end);
    const number = NUMBER.exec(text);
    if (number !== null) return ofNumber(number, line);
    const date = dateOrProblem(text, dateOrder);
    if (typeof date === 'string') return date + orderAdvice(text, dateOrder, names.order);
    const period = periodIn(text);
    if (period === 'sure') return `is ${quote(text)}, but no time zone has that offset: ${PERIOD_ADVICE}`;
    const { timestamp, assumedZone } = date;
    if (assumedZone !== undefined && !warned[assumedZone]) {
      warned[assumedZone] = true;
      const assumption = ASSUMPTIONS[assumedZone](
        new Date(timestamp).toISOString(),
        options.isEmbedded === true ? '' : LOCAL_FLAGS,
      );
      warn(`line ${line}: ${quote(text)} ${assumption}`);
    }
    if (!warned.ofPeriod && period === 'possible') {
      warned.ofPeriod = true;
      const instant = new Date(timestamp).toISOString();
      warn(`line ${line}: ${quote(text)} is read as a time with an offset (${instant}): ${PERIOD_ADVICE}`);
    }
    if (!warned.ofOffset && hasOffsetOfNoZone(text)) {
      warned.ofOffset = true;
      warn(`line ${line}: ${quote(text)} is read as ${new Date(timestamp).toISOString()}, but no zone has that offset`);
    }
    return timestamp;
  };
}

function hasOffsetOfNoZone(text: string): boolean {
  const [, sign, hours = 0, minutes = 0] = OFFSET.exec(text) ?? [];
  return 60 * Number(hours) + Number(minutes) > (sign === '+' ? ZONE_EAST_MINUTES_MAX : ZONE_WEST_MINUTES_MAX);
}

/** Whether the offset is rather the end of a period. Behind the T of ISO 8601, one that a zone has is not doubted. */
function periodIn(text: string): 'sure' | 'possible' | undefined {
  const parts = PERIOD.exec(text);
  if (parts === null) return undefined;
  const end = 60 * Number(parts[4]) + Number(parts[5]);
  if (end <= 60 * Number(parts[2]) + Number(parts[3])) return undefined;
  if (end > ZONE_WEST_MINUTES_MAX) return 'sure';
  return parts[1] === ' ' ? 'possible' : undefined;
}

/** For a text that was refused. Names the option only if it would help. */
function orderAdvice(text: string, given: DateOrder | undefined, option: string): string {
  const fitting = DATE_ORDERS.filter((order) => typeof dateOrProblem(text, order) !== 'string');
  if (fitting.length === 0) return '';
  return given === undefined ? `: set ${option} to ${fitting.join(' or ')}` : `: check ${option}, which is ${given}`;
}

/** ISO 8601 is the usual form, and takes one pattern instead of a dozen. */
function dateOrProblem(text: string, order: DateOrder | undefined): ExactDate | string {
  const parts = ISO.exec(text);
  if (parts !== null) {
    const timestamp = isoTime(parts);
    if (timestamp === undefined) return `is ${quote(text)}, but there is no such date or time`;
    const { 4: hours, 8: zone } = parts;
    return { timestamp, assumedZone: hours !== undefined && zone === undefined ? 'UTC' : undefined };
  }
  try {
    const date = readExactDate(text, order);
    const isInRange = date.timestamp >= EARLIEST && date.timestamp <= LATEST;
    return isInRange ? date : `is ${quote(text)}, which is outside the years 0 to 9999`;
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    const reason = reasonOf(error);
    return `${FORMS}, not ${quote(text)}${reason === undefined ? '' : `: ${reason}`}`;
  }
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
