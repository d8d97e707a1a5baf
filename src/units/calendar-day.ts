/** The year, month and day of a date in lower case. */
import { invalid } from '../errors/argument-checks.ts';

/** Of day and month, where both are numbers before the year. `ymd` is of a date in digits alone. */
export type DateOrder = 'dmy' | 'mdy' | 'ymd';

export const DATE_ORDERS: readonly DateOrder[] = ['dmy', 'mdy', 'ymd'];

export interface CalendarDay {
  readonly year: number;
  /** From 1. */
  readonly month: number;
  readonly day: number;
  /** Whether the text has other readings: by the order of its numbers, or by its century. */
  readonly isAssumed?: boolean;
  /** Why dates that are written like this one do not each name one day. */
  readonly doubt?: string | undefined;
}

/** Any beginning of three letters counts. So do the names in other languages that begin with the same three. */
const MONTHS = [
  'january januari janvier janeiro',
  'february februarie febrero febbraio',
  'march mars marts marzo março martie marzec marca',
  'april aprile aprilie',
  'may mayo',
  'june juni junio junho',
  'july juli julio julho',
  'august augustus augusti',
  'september septembre septiembre septembrie',
  'october octobre octubre octombrie',
  'november novembre noviembre novembro',
  'december decembre decembrie',
].map((names) => names.split(' '));

/** Four digits up to 1400 behind a time are an offset that has lost its sign. */
const LATE_YEAR = String.raw`(?<year>1[5-9]\d\d|[2-9]\d{3})`;
const YEAR = String.raw`(?<year>\d{4}|[+-]\d{6})`;
const NAME = String.raw`(?<name>\p{L}{3,})`;
const MONTH = String.raw`(?<month>\d\d?)`;
const DAY = String.raw`(?<day>\d\d?)`;
const SHORT_YEAR = String.raw`'?(?<shortYear>\d\d)`;
const EITHER = String.raw`(?<one>\d\d?)_(?<other>\d\d?)`;
const FORMS = [
  `${YEAR}(?:_${MONTH}(?:_${DAY})?)?`,
  String.raw`(?<year>\d{4})(?<month>\d\d)(?<day>\d\d)`,
  `${YEAR}_${NAME}(?:_${DAY})?`,
  `${NAME}_(?:${DAY}_)?${LATE_YEAR}`,
  `${NAME}_${LATE_YEAR}_${DAY}`,
  `${DAY}_${NAME}_${LATE_YEAR}`,
  `${DAY}_${LATE_YEAR}_${NAME}`,
  `${YEAR}_${DAY}_${NAME}`,
  `${EITHER}_${LATE_YEAR}`,
  String.raw`(?<shortYear>3[2-9]|[4-9]\d)_${MONTH}_${DAY}`,
  `${DAY}_${NAME}_${SHORT_YEAR}`,
  `${NAME}_${DAY}_${SHORT_YEAR}`,
  // Behind a first number that is no month, the last could be the day as well as the year, except with dots.
  String.raw`(?=(?:0?\d|1[0-2])\D|\d+\.)${EITHER}_${SHORT_YEAR}`,
].map(formOf);
const YEARLESS = [`${NAME}_${DAY}`, `${DAY}_${NAME}`, `${DAY}_${MONTH}`].map(formOf);
const UNCLEAR_YEAR = formOf(String.raw`${DAY}_${MONTH}_\d\d?`);
/** As RFC 2822 reads two digits. */
const SHORT_YEAR_PIVOT = 50;
const FOUR_DIGITS = 'the year must have four digits';
const EITHER_ORDER = 'the order of day and month is ambiguous in this form';
const HELP =
  'use a time such as @2026-01-31T12:00:00Z, a date such as @2026-01-31 (ISO 8601), or milliseconds since 1970';

/** `_` stands for what separates the parts. A minus behind a space does not: it is the sign of an offset. */
function formOf(source: string): RegExp {
  const separator = String.raw`(?:[ ,./-]+(?<! -)|(?<=\d)(?=\p{L})|(?<=\p{L})(?=\d))`;
  return new RegExp(`^[ ,.]*${source.replaceAll('_', separator)}[ ,.-]*$`, 'u');
}

/** `reason`, if there is more to say than that the text is no date, and the accepted form. */
export function notADate(reason?: string): Error {
  return invalid(reason === undefined ? HELP : `${reason}: ${HELP}`);
}

/** The `reason` of an error of `notADate`. */
export function reasonOf({ message }: Error): string | undefined {
  return message === HELP ? undefined : message.replace(`: ${HELP}`, '');
}

/** `isMailDate`: a weekday, a time and a zone go with it, as in the obsolete mail and HTTP dates with short years. */
export function readCalendarDay(text: string, isMailDate: boolean, order?: DateOrder): CalendarDay {
  const day = dayOf(text, isMailDate, order);
  if (day === undefined) throw notADate(whyNot(text));
  return day;
}

function dayOf(text: string, isMailDate: boolean, order: DateOrder | undefined): CalendarDay | undefined {
  const parts = FORMS.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined);
  // The calendar has no year minus zero.
  if (parts === undefined || parts['year'] === '-000000') return undefined;
  const { year, shortYear, name, month = '1', day = '1', one, other } = parts;
  const century = Number(shortYear) < SHORT_YEAR_PIVOT ? 2_000 : 1_900;
  const fullYear = year === undefined ? century + Number(shortYear) : Number(year);
  const isAssumed = year === undefined && !isMailDate;
  if (one !== undefined && year !== undefined && (order === 'dmy' || order === 'mdy')) {
    return { year: fullYear, month: Number(order === 'dmy' ? other : one), day: Number(order === 'dmy' ? one : other) };
  }
  if (one !== undefined)
    return {
      isAssumed: year === undefined,
      doubt: year === undefined ? FOUR_DIGITS : EITHER_ORDER,
      ...eitherOrder(fullYear, Number(one), Number(other), text),
    };
  const number = name === undefined ? Number(month) : monthOf(name);
  const incomplete = parts['day'] === undefined ? 'the date has no day' : undefined;
  return name !== undefined && number === 0
    ? undefined
    : { year: fullYear, month: number, day: Number(day), isAssumed, doubt: isAssumed ? FOUR_DIGITS : incomplete };
}

/** 0 for no month. */
function monthOf(word: string): number {
  return MONTHS.findIndex((names) => names.some((name) => name.startsWith(word))) + 1;
}

function whyNot(text: string): string | undefined {
  if (text.trim() === '') return 'the date is missing';
  const word = /\p{L}+/u.exec(text)?.[0];
  if (word !== undefined && monthOf(word) === 0) return undefined;
  if (YEARLESS.some((form) => form.test(text))) return 'the date has no year';
  return UNCLEAR_YEAR.test(text) ? FOUR_DIGITS : undefined;
}

/** The month comes first, as for `Date.parse`, except with dots: those who write them mean the day first. */
function eitherOrder(year: number, one: number, other: number, text: string): CalendarDay {
  const [month, day] = [Math.min(one, other), Math.max(one, other)];
  if (day > MONTHS.length || month === day || month === 0) return { year, month, day };
  const isDotted = /\d\. ?\d/.test(text);
  return { year, month: isDotted ? other : one, day: isDotted ? one : other, isAssumed: true };
}

export function twoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
