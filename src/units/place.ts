/** Where a read begins, as `--from` and `from=` give it. Errors are as in `quantities.ts`. */
import { invalid } from '../errors/argument-checks.ts';
import { readDate } from './dates.ts';

export interface Place {
  readonly from: 'first' | 'last' | 'next' | number | { readonly timestamp: number };
  /** Of a time in digits that were hardly meant as milliseconds: what is wrong, and the fix. */
  readonly doubt?: string;
  /** Of a date with several readings: the chosen one, and the fix. */
  readonly reading?: string | undefined;
}

const HELP = 'use first, last, next, an offset such as 42, or @ and a time such as @2026-01-31T12:00:00Z';
const WHOLE = /^\d+$/;
/** Fewer milliseconds are of 1973 or earlier: somebody has a number of seconds in hand, or a year. */
const SECONDS_BELOW = 1e11;

/** `first`, `last`, `next`, an offset, or `@` and milliseconds since the epoch or a date. `mended`: see `readDate`. */
export function readPlace(text: string, mended: string = text): Place {
  if (text === 'first' || text === 'last' || text === 'next') return { from: text };
  if (!text.startsWith('@')) return { from: wholeNumber(text) };
  const time = text.slice(1);
  if (!WHOLE.test(time)) return datePlace(time, mended.slice(1));
  // Up to 16 digits need not be exact: such a time only has to be later than every record.
  const timestamp = time.length > 16 ? wholeNumber(time) : Number(time);
  if (timestamp === 0 || timestamp >= SECONDS_BELOW) return { from: { timestamp } };
  const means = `${new Date(timestamp).toISOString()}: use milliseconds, or a date such as @2026-01-31`;
  return { from: { timestamp }, doubt: means };
}

function datePlace(text: string, mended: string): Place {
  let reading: string | undefined;
  const timestamp = readDate(text, (assumed) => (reading = assumed), mended);
  return { from: { timestamp }, reading };
}

function wholeNumber(text: string): number {
  const value = Number(text);
  if (!WHOLE.test(text) || !Number.isSafeInteger(value)) throw invalid(HELP);
  return value;
}
