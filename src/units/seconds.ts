/**
 * Tells seconds that were passed where milliseconds are due. The ranges are fixed, so that the verdict on a number is
 * the same on every day. A value whose unit is known is passed on in a form that says so.
 */
import { invalid } from '../errors/argument-checks.ts';
import { DURATION_UNITS } from './quantities.ts';
import type { TimeInput } from './values.ts';

const { s: SECOND, h: HOUR, d: DAY } = DURATION_UNITS;

/** As seconds, these are the years 2001 to 2286. As milliseconds, they lie between January and April of 1970. */
function isTimeInSeconds(time: unknown): time is number {
  return typeof time === 'number' && time >= 1e9 && time < 1e10;
}

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` for a number that would be a time of our era in seconds. */
export function checkTimeUnit(name: string, time: unknown): void {
  if (!isTimeInSeconds(time)) return;
  throw invalid(
    `${name} must be in milliseconds, but ${time} looks like seconds: multiply it by 1000, ` +
      `or pass a Date if you mean ${new Date(time).toISOString()}`,
  );
}

/** A time that is known to be in milliseconds, in a form that `checkTimeUnit` takes. */
export function exactTime(milliseconds: number): TimeInput {
  return isTimeInSeconds(milliseconds) ? { epochMilliseconds: milliseconds } : milliseconds;
}

/**
 * Throws `ERR_MILLRACE_INVALID_ARGUMENT` for a number that is whole days in seconds, but not whole hours in
 * milliseconds. The `stored` value is taken, because it changes nothing, and a program may send back what it was given.
 */
export function checkLimitUnit(name: string, limit: unknown, stored?: number): void {
  if (limit === stored) return;
  if (typeof limit !== 'number' || limit < 0 || limit % (DAY / SECOND) !== 0 || limit % HOUR === 0) return;
  throw invalid(
    `option ${name} cannot be ${limit}, which looks like seconds: ` +
      `write the unit, as in "${(limit * SECOND) / DAY}d" or "${limit}ms"`,
  );
}

/** Settings of a stream whose numbers are known to be bytes and milliseconds, with those units written out. */
export function withUnits<Settings extends { readonly metadata?: unknown }>(settings: Settings): Settings {
  const { metadata, ...limits } = settings;
  const text = JSON.stringify(limits, (name, value: unknown) =>
    typeof value === 'number' ? `${value}${name === 'maxBytes' ? 'B' : 'ms'}` : value,
  );
  return { ...(JSON.parse(text) as Settings), ...(metadata !== undefined && { metadata }) };
}
