/** Query parameters that are, or may be, a time. */
import { messageOf } from '../../base/any-error.ts';
import { quote } from '../../errors/quote.ts';
import { DATE_LENGTH_MAX } from '../../units/dates.ts';
import type { Exchange } from './exchange.ts';
import { badRequest } from './problem.ts';

/** A `+` that is not percent-encoded arrives as a space: before a year of six digits, or before an offset from UTC. */
const LOST_YEAR_SIGN = /^(@?) (?=\d{6}(?!\d))/;
const LOST_OFFSET_SIGN = /(:\d\d.*?|gmt|utc) (?=[01]?\d(?::?\d\d)?(?: \d{4}| utc)?(?: \(.*\)|\[.*\])?$)/i;

/** What `read`, such as `readTime`, makes of the parameter. Throws 400 for what it refuses. */
export function placeOf<T>(exchange: Exchange, name: string, read: (text: string, mended: string) => T): T | undefined {
  const text = exchange.query(name);
  if (text === undefined) return undefined;
  try {
    return read(text, withPlusSigns(text));
  } catch (error) {
    const plus = text.includes(' ') ? '; a + in a query must be written as %2B' : '';
    throw badRequest(400, `${name} cannot be ${quote(text)}: ${messageOf(error)}${plus}`);
  }
}

function withPlusSigns(text: string): string {
  return text.length > DATE_LENGTH_MAX
    ? text
    : text.replace(LOST_YEAR_SIGN, '$1+').replace('[ ', '[+').replace(LOST_OFFSET_SIGN, '$1+');
}
