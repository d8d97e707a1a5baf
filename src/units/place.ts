/** Where a read begins and ends, as options and queries give it. Errors are as in `quantities.ts`. */
import { invalid } from '../errors/argument-checks.ts';
import { differsFromUtc, readDate } from './dates.ts';

export interface Place {
  readonly from: 'first' | 'last' | 'next' | number | { readonly timestamp: number };
  /** Of a time in digits that were hardly meant as milliseconds: what is wrong, and the fix. */
  readonly doubt?: string;
  /** Of a date with several readings: the chosen one, and the fix. */
  readonly reading?: string | undefined;
  /** Of a date without a zone: the instant that was chosen, if it is not the one in UTC. */
  readonly localInstant?: string;
}

export interface End extends Omit<Place, 'from'> {
  readonly to: Exclude<Place['from'], string>;
}

/** A bound of a time filter. */
export interface Time extends Omit<Place, 'from'> {
  readonly timestamp: number;
}

const TIME_HELP = 'use milliseconds since the epoch, or a time such as 2026-01-31T12:00:00Z';
const END_HELP = 'use an offset such as 42, or @ and a time such as @2026-01-31T12:00:00Z';
const HELP = 'use first, last, next, an offset such as 42, or @ and a time such as @2026-01-31T12:00:00Z';
const WHOLE = /^\d+$/;
/** Fewer milliseconds are of 1973 or earlier: somebody has a number of seconds in hand, or a year. */
const SECONDS_BELOW = 1e11;

/** `first`, `last`, `next`, an offset, or `@` and milliseconds since the epoch or a date. `mended`: see `readDate`. */
export function readPlace(text: string, mended: string = text): Place {
  if (text === 'first' || text === 'last' || text === 'next') return { from: text };
  const { to: from, ...remarks } = readEnd(text, mended, HELP);
  return { from, ...remarks };
}

/** As `readPlace`, but only an offset or a time. */
export function readEnd(text: string, mended: string = text, help: string = END_HELP): End {
  if (!text.startsWith('@')) return { to: wholeNumber(text, help) };
  const { timestamp, ...remarks } = readTime(text, mended, help);
  return { to: { timestamp }, ...remarks };
}

/** Milliseconds since the epoch or a date, with or without `@`. */
export function readTime(text: string, mended: string = text, help: string = TIME_HELP): Time {
  const time = text.replace(/^@/, '');
  if (!WHOLE.test(time)) return dateTime(time, mended.replace(/^@/, ''));
  // Up to 16 digits need not be exact: such a time only has to be later than every record.
  const timestamp = time.length > 16 ? wholeNumber(time, help) : Number(time);
  if (timestamp === 0 || timestamp >= SECONDS_BELOW) return { timestamp };
  return { timestamp, doubt: `${new Date(timestamp).toISOString()}: use milliseconds, or a date such as @2026-01-31` };
}

function dateTime(text: string, mended: string): Time {
  let reading: string | undefined;
  const timestamp = readDate(text, (assumed) => (reading = assumed), mended);
  const isLocal = differsFromUtc(text, timestamp);
  return { timestamp, reading, ...(isLocal && { localInstant: new Date(timestamp).toISOString() }) };
}

function wholeNumber(text: string, help: string): number {
  const value = Number(text);
  if (!WHOLE.test(text) || !Number.isSafeInteger(value)) throw invalid(help);
  return value;
}
