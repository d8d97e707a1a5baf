/** Finds the separator and the header of CSV text. Where the first rows leave a doubt, the user has to say. */
import { isUtf8 } from 'node:buffer';
import { required } from '../../base/assert.ts';
import { flat, textBytes } from '../../base/write-text.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { quote } from '../../errors/quote.ts';
import { type CsvRow, csvRows, isEmptyRow, joinedRowsProblem, QUOTE_FAULTS } from './csv-rows.ts';
import { neededColumns } from '../../text/field-record.ts';
import { jsonFormOf, type OptionNames, type Warn } from '../../text/input-forms.ts';
import { refuse } from '../../text/json-line.ts';
import type { Dialect } from '../../text/table-shape.ts';

export interface HeaderOptions extends Pick<Dialect, 'quote'> {
  readonly separator?: string | undefined;
  /** The number of the header's line. Default: the first row that is not empty, unless it looks like a title. */
  readonly headerLine?: number | undefined;
  /** The names of the columns. The input then has no header, unless `headerLine` gives one to replace. */
  readonly columns?: readonly string[] | undefined;
  /** Rows are data even if they hold the names of the columns. */
  readonly singleHeader?: boolean | undefined;
  readonly keyField?: string | undefined;
  readonly timestampField?: string | undefined;
  readonly streamField?: string | undefined;
  readonly optionNames: OptionNames;
  readonly warn: Warn;
}

export interface CsvHeader {
  readonly separator: string;
  /** `undefined` for a column without a name, which must stay empty unless it is the first. */
  readonly names: readonly (string | undefined)[];
  /** The cells of a header that `columns` replaces. */
  readonly replaced?: readonly string[] | undefined;
  /** Where the rows below it begin in the text, and on which line. */
  readonly end: number;
  readonly nextLine: number;
}

/** The first rows that are not empty, as one separator splits them. */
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
const NO_HEADER = 'if the input has no header, name its columns with --columns a,b,c';
const OTHER_NAMES = '--columns a,b,c names the columns of an input without a header, or with --header-line replaces it';
const NUMBER_OR_DATE = /^-?\d[\d.,:/ TZ+-]*$/;

/** `text` ends with LF. `undefined` if it has no row, or if more text has to decide and `canWait` is set. */
export function findHeader(text: Buffer, canWait: boolean, options: HeaderOptions): CsvHeader | undefined {
  if (options.columns !== undefined) return givenHeader(text, canWait, options.columns, options);
  return writtenHeader(text, canWait, options);
}

/** Where the first row or the header's line begins, and the separator if it is known. */
function startOf(text: Buffer, options: HeaderOptions): { start: number; line: number; given: string | undefined } {
  const [declaration = '', declared] = DECLARATION.exec(text.toString('utf8', 0, text.indexOf(NEWLINE) + 1)) ?? [];
  const skipped = textBytes(declaration) || (LEADING_EMPTY_ROWS.exec(text.toString('latin1'))?.[0].length ?? 0);
  let [start, line] = [0, 1];
  for (; start < text.length && (start < skipped || line < (options.headerLine ?? 1)); line += 1) {
    start = text.indexOf(NEWLINE, start) + 1;
  }
  return { start, line, given: options.separator ?? declared };
}

/** The separator is the one that splits most of the first rows into as many cells as there are names. */
function givenHeader(
  text: Buffer,
  canWait: boolean,
  columns: readonly string[],
  options: HeaderOptions,
): CsvHeader | undefined {
  const { start, line, given } = startOf(text, options);
  const rest = text.subarray(start);
  const isKnown = given !== undefined || columns.length === 1;
  const [best, second] = (isKnown ? [given ?? ','] : SEPARATORS)
    .map((separator) => {
      const { rows } = sampleOf(rest, { ...options, separator }, line, true);
      return { separator, rows, table: rows.filter(({ cells }) => cells.length === columns.length) };
    })
    .sort((a, b) => b.table.length - a.table.length);
  const { separator, rows, table } = required(best, 'there is a separator');
  const [first] = rows;
  if (first === undefined) return undefined;
  if (table.length === second?.table.length) {
    if (canWait && rows.length < SAMPLE_ROWS) return undefined;
    const problem =
      table.length === 0
        ? `the rows do not have the ${columns.length} cells of --columns: name every column, end the names with a ` +
          'comma if rows end with a separator, or set --separator'
        : `the separator could be ${quote(separator)} or ${quote(second.separator)}: set --separator`;
    throw refuse(first.line, problem);
  }
  if (options.headerLine === undefined && first.cells.some((cell) => cell !== cell.trim()))
    options.warn(`line ${first.line}: spaces around values are stored`);
  if (columns.length === 1 && given === undefined && SEPARATORS.some((each) => columns[0]?.includes(each)))
    throw invalid(`--columns names one column, ${quote(columns.join())}: separate names by commas, or set --separator`);
  const names = columns.map((name) => name.trim() || undefined);
  const written = first.cells.length === names.length ? first.cells.map((cell) => cell.trim()) : undefined;
  // A first row with these names, in upper or lower case, is skipped as any repeated header is.
  const isNames = written?.every((cell, index) => cell.toLowerCase() === (names[index] ?? '').toLowerCase()) === true;
  // The header's line may be among the empty ones that were skipped.
  if (first.line !== options.headerLine)
    return { separator, names, replaced: isNames ? written : undefined, end: start, nextLine: line };
  if (first.fault === 'open' && canWait) return undefined;
  if (first.fault === 'open' || first.fault === 'unpaired') throw refuse(first.line, QUOTE_FAULTS[first.fault]);
  refuseJoinedRows(first, { ...options, separator }, names.length);
  return { separator, names, replaced: written, end: start + first.text.length + 1, nextLine: first.nextLine };
}

function writtenHeader(text: Buffer, canWait: boolean, options: HeaderOptions): CsvHeader | undefined {
  const { headerLine } = options;
  const { start, line, given } = startOf(text, options);
  // One that does not occur splits no table. The first counts if none does.
  const candidates = SEPARATORS.filter((separator, index) => index === 0 || text.includes(separator));
  const [best, second] = (given === undefined ? candidates : [given])
    .map((separator) => sampleOf(text.subarray(start), { ...options, separator }, line, headerLine !== undefined))
    .sort((a, b) => b.table.length - a.table.length);
  const sample = required(best, 'there is a separator');
  const { separator, rows, table } = sample;
  const [header] = rows;
  if (header === undefined) return undefined;
  const isTied = table.length > 0 && table.length === second?.table.length;
  const isAgreed = headerLine === undefined ? table.length > 1 && table[0] === header : header.fault === undefined;
  if (canWait && rows.length < SAMPLE_ROWS && (isTied || !isAgreed)) return undefined;
  checkText(header, options.optionNames);
  if (headerLine === undefined) refuseTitle(header, sample);
  if (header.fault !== undefined) throw refuse(header.line, QUOTE_FAULTS[header.fault]);
  if (isTied && header.cells.length > 1) {
    const both = `${quote(separator)} or ${quote(second.separator)}`;
    throw refuse(header.line, `the separator could be ${both}: set --separator${ifTitle(rows[1])}`);
  }
  const names = namesOf(header, rows);
  checkFields(header, names, rows, options);
  warnOfDoubts(header, options);
  refuseJoinedRows(header, { ...options, separator }, names.length);
  const end = start + header.start + header.text.length + 1;
  return { separator: names.length > 1 ? separator : (given ?? ','), names, end, nextLine: header.nextLine };
}

/** A clause that offers `row` as the header, or nothing. */
function ifTitle(row: CsvRow | undefined): string {
  return row === undefined ? '' : `; if this is a title above the header, add --header-line ${row.line}`;
}

function sampleOf(text: Buffer, dialect: Dialect, line: number, beginsWithHeader: boolean): Sample {
  const rows: CsvRow[] = [];
  for (const row of csvRows(text, dialect, line, SAMPLE_ROWS))
    if (!isEmptyRow(row) && rows.push(row) === SAMPLE_ROWS) break;
  const widths = new Set((beginsWithHeader ? rows.slice(0, 1) : rows).map(({ cells }) => cells.length));
  const [table = []] = [...widths]
    .map((width) => rows.filter(({ cells }) => width > 1 && cells.length === width))
    .filter((alike) => alike.length > 1 || (alike.length === 1 && alike[0] === rows[0]))
    .sort((a, b) => b.length - a.length);
  return { separator: dialect.separator, rows, table };
}

function refuseJoinedRows(row: CsvRow, dialect: Dialect, width: number): void {
  const problem = joinedRowsProblem(row, dialect, width);
  if (problem !== undefined) throw refuse(row.line, problem);
}

function checkText({ line, text }: CsvRow, names: OptionNames): void {
  const [first = ''] = text.toString('latin1').split('\n', 1);
  const form = /^\s*\{\s*"/.test(first)
    ? 'the input looks like JSON lines, which need no --csv'
    : jsonFormOf(Buffer.from(flat(first), 'latin1'), names)?.advice;
  if (form !== undefined) throw refuse(line, `expected a CSV header; ${form}`);
  if (!isUtf8(text)) throw refuse(line, NOT_UTF8);
}

function refuseTitle(header: CsvRow, { separator, table }: Sample): void {
  const [first] = table;
  if (first === undefined || first === header || header.fault !== undefined) return;
  const { length } = header.cells;
  if (length > 1 && table.every(({ cells }) => cells.length === length + 1 && cells[length] === '')) {
    const remedy = `add one to the header${ifTitle(first)}; ${OTHER_NAMES}`;
    throw refuse(header.line, `later rows end with a ${quote(separator)} that this one lacks: ${remedy}`);
  }
  const remedies = [
    `add --header-line ${first.line} if the header is there`,
    `add --header-line ${header.line} if this is the header`,
    `name the ${first.cells.length} columns with --columns a,b,c, and give --header-line the last line above the data`,
  ];
  throw refuse(
    header.line,
    `this looks like a title above the header, because later rows have ${first.cells.length} cells separated by ` +
      `${quote(separator)} and it has ${header.cells.length}: ${remedies.join(', or ')}`,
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
      throw refuse(
        header.line,
        `column ${index + 1} has no name, but line ${filled.line} has a value in it: name the column` +
          `${ifTitle(filled)}; ${OTHER_NAMES}`,
      );
    }
    if (seen.has(name)) {
      throw refuse(header.line, `the header has two columns named ${quote(name)}: rename one; ${OTHER_NAMES}`);
    }
    seen.add(name);
    return name;
  });
}

function checkFields(
  { line }: CsvRow,
  names: CsvHeader['names'],
  rows: readonly CsvRow[],
  options: HeaderOptions,
): void {
  const missing = neededColumns(options, names).find((field) => !names.includes(field));
  if (missing === undefined) return;
  const naming = rows.find((row) => row.line > line && row.text.includes(missing));
  const remedy = names.length === 1 ? 'set --separator if these are several' : 'match its spelling and case';
  const advice = `${remedy}${ifTitle(naming)}; ${NO_HEADER}`;
  throw refuse(line, `the header has no column ${quote(missing)}, only ${quote(names.join(', '))}: ${advice}`);
}

function warnOfDoubts(header: CsvRow, { separator, headerLine, warn }: HeaderOptions): void {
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
    warn(`line ${line} is taken as the header, although ${quote(value)} looks like a value: ${NO_HEADER}`);
  }
}

function isValue(cell: string): boolean {
  return NUMBER_OR_DATE.test(cell.trim());
}
