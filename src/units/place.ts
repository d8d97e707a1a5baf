/** Where a read begins and ends, as options and queries give it. Errors are as in `quantities.ts`. */
import { invalid } from '../errors/argument-checks.ts';
import { readDate } from './dates.ts';

export interface Place {
  readonly from: 'first' | 'last' | 'next' | number | { readonly timestamp: number };
  /** Of a time in digits that were hardly meant as milliseconds: what is wrong, and the fix. */
  readonly doubt?: string;
  /** Of a date with several readings: the chosen one, and the fix. */
  readonly reading?: string | undefined;
}

export interface End extends Omit<Place, 'from'> {
  readonly to: Exclude<Place['from'], string>;
}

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
  const time = text.slice(1);
  if (!WHOLE.test(time)) return datePlace(time, mended.slice(1));
  // Up to 16 digits need not be exact: such a time only has to be later than every record.
  const timestamp = time.length > 16 ? wholeNumber(time, help) : Number(time);
  if (timestamp === 0 || timestamp >= SECONDS_BELOW) return { to: { timestamp } };
  const means = `${new Date(timestamp).toISOString()}: use milliseconds, or a date such as @2026-01-31`;
  return { to: { timestamp }, doubt: means };
}

function datePlace(text: string, mended: string): End {
  let reading: string | undefined;
  const timestamp = readDate(text, (assumed) => (reading = assumed), mended);
  return { to: { timestamp }, reading };
}

function wholeNumber(text: string, help: string): number {
  const value = Number(text);
  if (!WHOLE.test(text) || !Number.isSafeInteger(value)) throw invalid(help);
  return value;
}
