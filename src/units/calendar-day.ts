/** The year, month and day of a date in lower case, in any order that has only one reading. */
import { invalid } from '../errors/argument-checks.ts';

export interface CalendarDay {
  readonly year: number;
  /** From 1. */
  readonly month: number;
  readonly day: number;
}

/** Any beginning of three letters counts. The other languages are those that `Date.parse` happens to get right. */
const MONTHS = [
  'january januari janvier janeiro',
  'february februari febrero febbraio',
  'march mars marts marzo março',
  'aprile',
  'mayo',
  'june juni junio junho',
  'july juli julio julho',
  'augustus augusti',
  'september septembre septiembre',
  'october octobre octubre',
  'november novembre noviembre novembro',
  'december decembre',
].map((names) => names.split(' '));

/** Four digits up to 1400 behind a time are an offset that has lost its sign. */
const LATE_YEAR = String.raw`(?<year>1[5-9]\d\d|[2-9]\d{3})`;
const YEAR = String.raw`(?<year>\d{4}|[+-]\d{6})`;
const NAME = String.raw`(?<name>\p{L}{3,})`;
const MONTH = String.raw`(?<month>\d\d?)`;
const DAY = String.raw`(?<day>\d\d?)`;
const SHORT_YEAR_FORM = formOf(String.raw`${DAY}_${NAME}_(?<shortYear>\d\d)`);
const FORMS = [
  `${YEAR}(?:_${MONTH}(?:_${DAY})?)?`,
  String.raw`(?<year>\d{4})(?<month>\d\d)(?<day>\d\d)`,
  `${YEAR}_${NAME}(?:_${DAY})?`,
  `${NAME}_(?:${DAY}_)?${LATE_YEAR}`,
  `${NAME}_${LATE_YEAR}_${DAY}`,
  `${DAY}_${NAME}_${LATE_YEAR}`,
  `${DAY}_${LATE_YEAR}_${NAME}`,
  `${YEAR}_${DAY}_${NAME}`,
  String.raw`(?<one>\d\d?)_(?<other>\d\d?)_${LATE_YEAR}`,
].map(formOf);
const YEARLESS = [`${NAME}_${DAY}`, `${DAY}_${NAME}`, `${DAY}_${MONTH}`].map(formOf);
const SHORT_YEAR = [
  SHORT_YEAR_FORM,
  ...[String.raw`${NAME}_${DAY}_\d\d`, String.raw`${DAY}_${MONTH}_\d\d?`].map(formOf),
];
/** As RFC 2822 reads two digits. */
const SHORT_YEAR_PIVOT = 50;

/** `_` stands for what separates the parts. A minus behind a space does not: it is the sign of an offset. */
function formOf(source: string): RegExp {
  const separator = String.raw`(?:[ ,./-]+(?<! -)|(?<=\d)(?=\p{L})|(?<=\p{L})(?=\d))`;
  return new RegExp(`^[ ,.]*${source.replaceAll('_', separator)}[ ,.-]*$`, 'u');
}

/** `reason`, if there is more to say than that the text is no date, and the accepted form. */
export function notADate(reason?: string): Error {
  const help = 'use a time such as @2026-01-31T12:00:00Z, a date such as @2026-01-31, or milliseconds since 1970';
  return invalid(reason === undefined ? help : `${reason}: ${help}`);
}

/** `isMailDate`: a weekday, a time and a zone go with it, as in the obsolete mail and HTTP dates with short years. */
export function readCalendarDay(text: string, isMailDate: boolean): CalendarDay {
  const forms = isMailDate ? [...FORMS, SHORT_YEAR_FORM] : FORMS;
  const parts = forms.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined);
  if (parts === undefined) throw notADate(whyNot(text));
  const { year, shortYear, name, month = '1', day = '1', one, other } = parts;
  // The calendar has no year minus zero.
  if (year === '-000000') throw notADate();
  const century = Number(shortYear) < SHORT_YEAR_PIVOT ? 2_000 : 1_900;
  const fullYear = year === undefined ? century + Number(shortYear) : Number(year);
  if (one !== undefined) return eitherOrder(fullYear, Number(one), Number(other));
  const number = name === undefined ? Number(month) : monthOf(name);
  if (name !== undefined && number === 0) throw notADate();
  return { year: fullYear, month: number, day: Number(day) };
}

/** 0 for no month. */
function monthOf(word: string): number {
  return MONTHS.findIndex((names) => names.some((name) => name.startsWith(word))) + 1;
}

function whyNot(text: string): string | undefined {
  const word = /\p{L}+/u.exec(text)?.[0];
  if (word !== undefined && monthOf(word) === 0) return undefined;
  if (YEARLESS.some((form) => form.test(text))) return 'the date has no year';
  return SHORT_YEAR.some((form) => form.test(text)) ? 'the year must have four digits' : undefined;
}

function eitherOrder(year: number, one: number, other: number): CalendarDay {
  const [month, day] = [Math.min(one, other), Math.max(one, other)];
  if (day > MONTHS.length || month === day || month === 0) return { year, month, day };
  const reading = (...parts: number[]): string => `@${year}-${parts.map(twoDigits).join('-')}`;
  throw invalid(`the order of day and month is ambiguous: use ${reading(other, one)} or ${reading(one, other)}`);
}

export function twoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
