/** Where a read begins and ends, as options and queries give it. Errors are as in `quantities.ts`. */
import { systemClock } from '../base/clock.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { notADate, reasonOf } from './calendar-day.ts';
import { readDate } from './dates.ts';
import { readDuration } from './quantities.ts';
import { exactTime } from './seconds.ts';
import { type BoundInput, isTextual, type TimeInput, timestampOf } from './values.ts';

export interface Place {
  readonly from: 'first' | 'last' | 'next' | number | { readonly timestamp: TimeInput };
}

export interface End {
  readonly to: number;
}

/** A bound of a time filter. */
export interface Time {
  readonly timestamp: number;
  /** It was given as a duration before now. */
  readonly isRelative?: true;
}

const TIME_HELP = 'use milliseconds since the epoch, or a time such as 2026-01-31T12:00:00Z';
const END_HELP = 'use an offset such as 42; to end at a time, use until (--until on the command line)';
const HELP = 'use first, last, next, an offset such as 42, or @ and a time such as @2026-01-31T12:00:00Z';
const BOUND_FORMS =
  'a number of milliseconds since the epoch, a Date, a Temporal.Instant, a date such as "2026-01-31T12:00:00Z", ' +
  'or a duration such as "1h" for the time so long ago';
const WHOLE = /^\d+$/;
/** Fewer milliseconds are of 1973 or earlier: somebody has a number of seconds in hand, or a year. */
const SECONDS_BELOW = 1e11;
/** Numbers that each have a unit, or the beginning of an ISO duration. Hardly any date looks so. */
const DURATION = /^\s*(p\d|pt\d|([\d.,]+\s*[a-z]+\s*)+$)/i;
const DATE_IN_DIGITS = /^((?:19|20)\d\d)(0[1-9]|1[0-2])([0-2]\d|3[01])(?:([01]\d|2[0-3])([0-5]\d)([0-5]\d)?)?$/;

/** `first`, `last`, `next`, an offset, or `@` and milliseconds since the epoch or a date. `mended`: see `readDate`. */
export function readPlace(text: string, mended: string = text): Place {
  if (text === 'first' || text === 'last' || text === 'next') return { from: text };
  if (!text.startsWith('@')) return { from: wholeNumber(text, HELP) };
  return { from: { timestamp: exactTime(readTime(text, mended).timestamp) } };
}

/** An offset. */
export function readEnd(text: string): End {
  return { to: wholeNumber(text, END_HELP) };
}

/** Milliseconds since the epoch or a date, with or without `@`. `mended`: see `readDate`. */
export function readTime(text: string, mended: string = text): Time {
  const time = text.replace(/^@/, '');
  if (!WHOLE.test(time)) return { timestamp: readDate(time, mended.replace(/^@/, '')) };
  // Up to 16 digits need not be exact: such a time only has to be later than every record.
  const timestamp = time.length > 16 ? wholeNumber(time, TIME_HELP) : Number(time);
  if (!hasOtherReading(timestamp)) return { timestamp };
  const [, year, month, day, hours = '00', minutes = '00', seconds = '00'] = DATE_IN_DIGITS.exec(time) ?? [];
  const fix =
    year === undefined
      ? 'use milliseconds, or a date such as @2026-01-31'
      : `for a date, write @${year}-${month}-${day}T${hours}:${minutes}:${seconds}Z`;
  throw invalid(`it would be ${new Date(timestamp).toISOString()}: ${fix}`);
}

/** As `readTime`, or a duration such as `1h`, which stands for the time so long before `now`. */
export function readBound(text: string, mended: string = text, now: number = systemClock.now()): Time {
  try {
    return readTime(text, mended);
  } catch (error) {
    if (text.startsWith('-') && DURATION.test(text.slice(1)))
      throw invalid('write a duration without a sign, such as 1h for an hour ago');
    if (!DURATION.test(text)) throw error;
    return { timestamp: now - readDuration(text, 0), isRelative: true };
  }
}

/** A bound as the library takes it, in milliseconds since the epoch. `name` is the option's, and its error names it. */
export function boundOf(bound: BoundInput, name: string = 'timestamp'): number {
  if (!isTextual(bound)) return timestampOf(bound, name, BOUND_FORMS);
  const text = String(bound);
  try {
    // Digits alone usually come from a variable whose unit nobody has checked.
    if (!/[a-z]|\d-\d/i.test(text)) throw notADate();
    return readBound(text).timestamp;
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    // The advice on dates is written for commands, so the library's forms take its place.
    const reason = reasonOf(error);
    const advice = reason === error.message ? [reason] : [reason ?? [], `pass ${BOUND_FORMS}`].flat();
    throw invalid(`option ${name} cannot be ${shown(text)}: ${advice.join(': ')}`);
  }
}

/** Whether the bounds are in the wrong order on every day. A relative bound passes a fixed one as time goes on. */
export function areSwapped(since: Time | undefined, until: Time | undefined): boolean {
  return since?.isRelative === until?.isRelative && (since?.timestamp ?? -Infinity) > (until?.timestamp ?? Infinity);
}

/** The text that `readTime` reads as `timestamp`. */
export function timeText(timestamp: number): string {
  return `@${hasOtherReading(timestamp) ? new Date(timestamp).toISOString() : timestamp}`;
}

/** Whether its digits could as well be seconds, or a date. */
function hasOtherReading(timestamp: number): boolean {
  return (timestamp !== 0 && timestamp < SECONDS_BELOW) || DATE_IN_DIGITS.test(String(timestamp));
}

function wholeNumber(text: string, help: string): number {
  const value = Number(text);
  if (!WHOLE.test(text) || !Number.isSafeInteger(value)) throw invalid(help);
  return value;
}
