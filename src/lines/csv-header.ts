/** Finds the separator and the header of CSV text. Where the first rows leave a doubt, the user has to say. */
import { isUtf8 } from 'node:buffer';
import { required } from '../base/assert.ts';
import { quote } from '../errors/quote.ts';
import { type CsvRow, csvRows, isEmptyRow, QUOTE_FAULTS } from './csv-rows.ts';
import { formOf, type Warn } from './input-forms.ts';
import { refuse } from './json-line.ts';

export interface HeaderOptions {
  readonly separator?: string | undefined;
  /** The number of the header's line. Default: the first row that is not empty, unless it looks like a title. */
  readonly headerLine?: number | undefined;
  readonly keyField?: string | undefined;
  readonly timestampField?: string | undefined;
  readonly warn: Warn;
}

export interface CsvHeader {
  readonly separator: string;
  /** `undefined` for a column without a name, which must stay empty unless it is the first. */
  readonly names: readonly (string | undefined)[];
  /** Where the rows below it begin in the text, and on which line. */
  readonly end: number;
  readonly nextLine: number;
}

/** The first rows that are not empty, as one separator cuts them. */
interface Sample {
  readonly separator: string;
  readonly rows: readonly CsvRow[];
  /** The most rows that have the same number of cells, and more than one. */
  readonly table: readonly CsvRow[];
}

export const NOT_UTF8 = 'invalid UTF-8: if the input is Windows-1252, convert it with iconv -f WINDOWS-1252 -t UTF-8';

const SEPARATORS: readonly string[] = [',', ';', '\t', '|'];
const SAMPLE_ROWS = 100;
const NEWLINE = 10;
/** Excel takes the separator from such a first line. */
const DECLARATION = /^"?sep=([^"\r\n])"?\1*\r*\n/i;
const LEADING_EMPTY_ROWS = /^[ ,;\t|\r\n]*\n/;
const NUMBER_OR_DATE = /^-?\d[\d.,:/ TZ+-]*$/;

/** `text` ends with LF. `undefined` if it has no row, or if more text has to decide and `canWait` is set. */
export function findHeader(text: Buffer, canWait: boolean, options: HeaderOptions): CsvHeader | undefined {
  const { headerLine } = options;
  const [declaration = '', declared] = DECLARATION.exec(text.toString('utf8', 0, text.indexOf(NEWLINE) + 1)) ?? [];
  const skipped = Buffer.byteLength(declaration) || (LEADING_EMPTY_ROWS.exec(text.toString('latin1'))?.[0].length ?? 0);
  let [start, line] = [0, 1];
  for (; start < text.length && (start < skipped || line < (headerLine ?? 1)); line += 1) {
    start = text.indexOf(NEWLINE, start) + 1;
  }
  const given = options.separator ?? declared;
  const [best, second] = (given === undefined ? SEPARATORS : [given])
    .map((separator) => sampleOf(text.subarray(start), separator, line, headerLine !== undefined))
    .sort((a, b) => b.table.length - a.table.length);
  const sample = required(best, 'there is a separator');
  const { separator, rows, table } = sample;
  const [header] = rows;
  if (header === undefined) return undefined;
  const isTied = table.length > 0 && table.length === second?.table.length;
  const isAgreed = headerLine === undefined ? table.length > 1 && table[0] === header : header.fault === undefined;
  if (canWait && rows.length < SAMPLE_ROWS && (isTied || !isAgreed)) return undefined;
  checkText(header);
  if (headerLine === undefined) refuseTitle(header, sample);
  if (header.fault !== undefined) throw refuse(header.line, QUOTE_FAULTS[header.fault]);
  if (isTied && header.cells.length > 1) {
    const both = `${quote(separator)} or ${quote(second.separator)}`;
    throw refuse(header.line, `the separator could be ${both}: set --separator, or --header-line below a title`);
  }
  const names = namesOf(header, rows);
  checkFields(header.line, names, options);
  warnOfDoubts(header, rows, options);
  const end = start + header.start + header.text.length + 1;
  return { separator: names.length > 1 ? separator : (given ?? ','), names, end, nextLine: header.nextLine };
}

function sampleOf(text: Buffer, separator: string, line: number, beginsWithHeader: boolean): Sample {
  const rows: CsvRow[] = [];
  for (const row of csvRows(text, separator, line)) if (!isEmptyRow(row) && rows.push(row) === SAMPLE_ROWS) break;
  const widths = new Set((beginsWithHeader ? rows.slice(0, 1) : rows).map(({ cells }) => cells.length));
  const [table = []] = [...widths]
    .map((width) => rows.filter(({ cells }) => width > 1 && cells.length === width))
    .filter((alike) => alike.length > 1 || (alike.length === 1 && alike[0] === rows[0]))
    .sort((a, b) => b.length - a.length);
  return { separator, rows, table };
}

function checkText({ line, text }: CsvRow): void {
  const [first = ''] = text.toString('latin1').split('\n', 1);
  const form = /^\s*\{\s*"/.test(first)
    ? 'the input looks like JSON lines, which need no --csv'
    : formOf(Buffer.from(first.trimEnd(), 'latin1'));
  if (form !== undefined) throw refuse(line, `expected a CSV header; ${form}`);
  if (!isUtf8(text)) throw refuse(line, NOT_UTF8);
}

function refuseTitle(header: CsvRow, { separator, table }: Sample): void {
  const [first] = table;
  if (first === undefined || first === header || header.fault !== undefined) return;
  const { length } = header.cells;
  if (length > 1 && table.every(({ cells }) => cells.length === length + 1 && cells[length] === '')) {
    const remedy = 'add one to the header, or set --header-line below a title';
    throw refuse(header.line, `later rows end with a ${quote(separator)} that this one lacks: ${remedy}`);
  }
  throw refuse(
    header.line,
    `this looks like a title above the header, because later rows have ${first.cells.length} cells separated by ` +
      `${quote(separator)} and it has ${header.cells.length}: add --header-line ${first.line} if the header is ` +
      `there, or --header-line ${header.line} if this is the header`,
  );
}

/** pandas and R leave the first name empty. Other unnamed columns are padding: values there suggest a title. */
function namesOf(header: CsvRow, rows: readonly CsvRow[]): (string | undefined)[] {
  const alike = rows.filter(({ cells }) => cells.length === header.cells.length);
  const seen = new Set<string>();
  return header.cells.map((cell, index) => {
    const name = cell.trim();
    const filled = alike.find(({ cells }) => cells[index]?.trim() !== '');
    if (filled === undefined || (name === '' && index === 0)) return undefined;
    if (name === '') {
      const [fullest = filled] = alike.toSorted((a, b) => filledCells(b) - filledCells(a));
      throw refuse(
        header.line,
        `column ${index + 1} has no name, but line ${filled.line} has a value in it: name the column, or if this is ` +
          `a title above the header, give the header's line, as in --header-line ${fullest.line}`,
      );
    }
    if (seen.has(name)) throw refuse(header.line, `the header has two columns named ${quote(name)}: rename one`);
    seen.add(name);
    return name;
  });
}

function filledCells({ cells }: CsvRow): number {
  return cells.filter((cell) => cell.trim() !== '').length;
}

function checkFields(line: number, names: CsvHeader['names'], { keyField, timestampField }: HeaderOptions): void {
  const missing = [keyField, timestampField].find((field) => field !== undefined && !names.includes(field));
  if (missing === undefined) return;
  const advice =
    names.length === 1
      ? 'set --separator if these are several'
      : 'match its spelling and case, or set --header-line below a title';
  throw refuse(line, `the header has no column ${quote(missing)}, only ${quote(names.join(', '))}: ${advice}`);
}

function warnOfDoubts(
  header: CsvRow,
  [, next, third]: readonly CsvRow[],
  { separator, headerLine, warn }: HeaderOptions,
): void {
  const { line, cells } = header;
  if (cells.length === 1 && separator === undefined) {
    warn(`line ${line}: the header has one column, ${quote(cells.join())}: set --separator if these are several`);
  }
  if (cells.some((cell) => cell !== cell.trim())) {
    warn(`line ${line}: spaces around the names of columns are removed, but those around values are stored`);
  }
  if (headerLine !== undefined) return;
  const value = cells.find(isValue);
  if (value !== undefined) {
    warn(`line ${line} is taken as the header, although ${quote(value)} looks like a value: the input must have one`);
  } else if (next !== undefined && next.line > header.nextLine) {
    warn(`line ${line} is taken as the header, although an empty row follows: set --header-line if it is a title`);
  } else if (
    next?.cells.length === cells.length &&
    next.cells.every((cell) => cell !== '' && !isValue(cell)) &&
    third?.cells.some(isValue) === true
  ) {
    warn(`line ${line} is taken as the header, but may be a title: if so, add --header-line ${next.line}`);
  }
}

function isValue(cell: string): boolean {
  return NUMBER_OR_DATE.test(cell.trim());
}
