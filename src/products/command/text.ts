/** Numbers, times and tables for people. */
import { printable } from '../../errors/quote.ts';
import { BYTE_UNITS, DURATION_UNITS, inUnits } from '../../units/quantities.ts';

const UNITS = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'] as const;
const UNIT_STEP = 1_000;
/** Where one decimal more would be noise. */
const DECIMALS_BELOW = 100;
const GAP = '  ';

/** `1234567`, a whole number, as `1,234,567`. Without `toLocaleString`, whose first call takes 25 ms of a command. */
export function count(value: number): string {
  return String(value).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');
}

/** `1` as `1 record`, `1234` as `1,234 records`. */
export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** `1234567` as `1.2 MB`. */
export function bytes(value: number): string {
  let unit = 0;
  let scaled = value;
  while (scaled >= UNIT_STEP && unit < UNITS.length - 1) {
    scaled /= UNIT_STEP;
    unit += 1;
  }
  const decimals = unit === 0 || scaled >= DECIMALS_BELOW ? 0 : 1;
  return `${scaled.toFixed(decimals)} ${UNITS[unit] ?? ''}`;
}

/** Milliseconds, at least 1, as options take them, in the largest unit that leaves no rest: `7d`, `90s`. */
export function duration(milliseconds: number): string {
  return inUnits(milliseconds, DURATION_UNITS);
}

/** Milliseconds that have passed, in their two largest units: `0s`, `5m 12s`, `3d 4h`. */
export function age(milliseconds: number): string {
  const { d, h, m, s } = DURATION_UNITS;
  const amounts = [milliseconds / d, (milliseconds % d) / h, (milliseconds % h) / m, (milliseconds % m) / s];
  const first = amounts.findIndex((amount) => amount >= 1);
  const words = amounts.map((amount, index) => `${Math.floor(amount)}${'dhms'.charAt(index)}`);
  return first === -1 ? '0s' : words.slice(first, first + 2).join(' ');
}

/** Bytes, at least 1, in the same way: `10GiB`, `500MB`, `1234567B`. */
export function size(value: number): string {
  return inUnits(value, BYTE_UNITS);
}

/** Milliseconds since the epoch as ISO 8601; out of a calendar's range, as they are. */
export function time(milliseconds: number): string {
  const date = new Date(milliseconds);
  return Number.isNaN(date.getTime()) ? String(milliseconds) : date.toISOString();
}

/** How many times smaller the stored bytes are. */
export function ratio(userBytes: number, storedBytes: number): string {
  return storedBytes === 0 ? '-' : `${(userBytes / storedBytes).toFixed(2)}x`;
}

/** What a table's cell may be: numbers are set flush right. */
export type Cell = string | number;

/** Rows under a heading, in columns as wide as they need to be. */
export function table(heading: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const texts = rows.map((row) => row.map(cellText));
  const widths = heading.map((title, column) =>
    texts.reduce((widest, row) => Math.max(widest, row[column]?.length ?? 0), title.length),
  );
  const flushRight = heading.map((_title, column) => rows.length > 0 && rows.every((row) => isNumeric(row[column])));
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, column) => {
        const width = widths[column] ?? 0;
        return flushRight[column] === true ? cell.padStart(width) : cell.padEnd(width);
      })
      .join(GAP)
      .trimEnd();
  return [heading, ...texts].map((cells) => `${line(cells)}\n`).join('');
}

/** Names and values, one pair a line. */
export function pairs(entries: readonly (readonly [string, Cell])[]): string {
  const width = entries.reduce((widest, [name]) => Math.max(widest, name.length), 0);
  return entries.map(([name, value]) => `${name.padEnd(width)}${GAP}${cellText(value)}\n`).join('');
}

/** A line break in a name must not pass for another row. */
function cellText(cell: Cell): string {
  return typeof cell === 'number' ? count(cell) : printable(cell);
}

/** Also texts that begin with a number, such as sizes. */
function isNumeric(cell: Cell | undefined): boolean {
  return typeof cell === 'number' || (cell !== undefined && (cell === '-' || /^\d[\d.,]*( ?[kMGTP]?B|x)?$/.test(cell)));
}
