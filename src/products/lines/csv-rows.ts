/**
 * Splits CSV text into rows with csv-parse. The parser gets whole lines, a chunk at a time: its stream would hold back
 * the last row of a live input, and could not go on behind a malformed one.
 */
import { CsvError, type Options, parse } from 'csv-parse/sync';
import { type Dialect, doubtsQuotes } from '../../text/table-shape.ts';

export interface CsvRow {
  readonly line: number;
  /** The line behind its last. */
  readonly nextLine: number;
  /** Where it begins in the text. */
  readonly start: number;
  /** As it was written, without its last LF. */
  readonly text: Buffer;
  readonly cells: readonly string[];
  /** A row with a fault in its quotes has no cells, and only its first line. */
  readonly fault?: keyof typeof QUOTE_FAULTS;
}

export const NO_QUOTING = 'if the input has no quoting, add --quote none';
const QUOTING = 'quotes must enclose a whole cell, without spaces around them, and a quote inside must be doubled';
export const QUOTE_FAULTS: Readonly<Record<'misplaced' | 'unpaired' | 'open', string>> = {
  misplaced: `the row has a misplaced quote: ${QUOTING}; ${NO_QUOTING}`,
  unpaired: `a quote is misplaced or not closed, so the end of the row is unknown: ${QUOTING}; ${NO_QUOTING}`,
  open: `a quote is not closed, so the end of the row is unknown: ${NO_QUOTING}`,
};

const NEWLINE = 10;
const QUOTE = 34;
/** Python's csv module doubles the CR when it writes to a text file on Windows. */
const SYNTAX: Options = { record_delimiter: ['\n', '\r\n', '\r\r\n'], relax_column_count: true };

/** `text` ends with LF. A row with a quote that is still open there comes last. `ahead` rows are split at once. */
export function* csvRows(
  text: Buffer,
  { separator: delimiter, quote }: Dialect,
  firstLine: number,
  ahead: number = -1,
): Generator<CsvRow, void> {
  const options: Options = { delimiter, quote: quote === 'none' ? false : '"', to: ahead };
  let start = 0;
  let nextLine = firstLine;
  const rowUntil = (end: number, cells: readonly string[]): CsvRow => {
    const line = nextLine;
    const written = text.subarray(start, end - 1);
    nextLine += 1 + countOf(written, NEWLINE);
    const row = { line, nextLine, start, text: written, cells };
    start = end;
    return row;
  };
  while (start < text.length) {
    const rows: CsvRow[] = [];
    // Of files that were concatenated, each may begin with a byte order mark.
    const from = start + (text.toString('utf8', start, start + 3) === '\uFEFF' ? 3 : 0);
    const code = eachRow(text.subarray(from), options, (cells, end) => {
      if (text[start] === 0xef && cells[0]?.startsWith('\uFEFF') === true) cells[0] = cells[0].slice(1);
      rows.push(rowUntil(from + end, cells));
    });
    yield* rows;
    if (code === undefined && rows.length === ahead) continue;
    if (code === undefined) return;
    if (code !== 'CSV_QUOTE_NOT_CLOSED' && rows.length > 0) continue;
    const end = text.indexOf(NEWLINE, start) + 1;
    if (code === 'CSV_QUOTE_NOT_CLOSED') {
      yield { ...rowUntil(end, []), fault: 'open' };
      return;
    }
    const cells = relaxedCells(text.subarray(from, end), delimiter);
    yield typeof cells === 'string' ? { ...rowUntil(end, []), fault: cells } : rowUntil(end, cells);
  }
}

export function isEmptyRow({ cells, fault }: CsvRow): boolean {
  return fault === undefined && cells.every((cell) => cell.trim() === '');
}

/**
 * The problem of a row with line breaks whose first and last line would each be a row of `width` cells without quoting.
 * Two stray quotes in such an input join all rows between them.
 */
export function joinedRowsProblem(
  { line, nextLine, text }: CsvRow,
  dialect: Dialect,
  width: number,
): string | undefined {
  if (nextLine === line + 1 || !doubtsQuotes(dialect)) return undefined;
  const ends = [text.subarray(0, text.indexOf(NEWLINE)), text.subarray(text.lastIndexOf(NEWLINE) + 1)];
  if (ends.some((end) => countOf(end, dialect.separator) !== width - 1)) return undefined;
  const doubt = `lines ${line} to ${nextLine - 1} look like rows, but quotes join them into one`;
  return `${doubt}: if that is right, add --quote double; ${NO_QUOTING}`;
}

/** In a cell that does not begin with a quote, one can only stand for itself, as in `5" disk`. */
function relaxedCells(line: Buffer, delimiter: string): string[] | 'misplaced' | 'unpaired' {
  let cells: string[] = [];
  if (eachRow(line, { delimiter, relax_quotes: true }, (found) => (cells = found)) !== undefined) return 'unpaired';
  // The parser leaves its opening quote to a cell that goes on behind the closing one.
  if (!cells.some((cell) => cell.trimStart().startsWith('"'))) return cells;
  return countOf(line, QUOTE) % 2 === 0 ? 'misplaced' : 'unpaired';
}

/** Returns the code of the error that stopped the parser. */
function eachRow(text: Buffer, options: Options, visit: (cells: string[], end: number) => void): string | undefined {
  try {
    parse(text, {
      ...SYNTAX,
      ...options,
      on_record: (cells, { bytes }) => {
        visit(cells, bytes);
        return null;
      },
    });
    return undefined;
  } catch (error) {
    if (error instanceof CsvError) return error.code;
    throw error;
  }
}

function countOf(text: Buffer, part: number | string): number {
  let count = 0;
  for (let at = text.indexOf(part); at >= 0; at = text.indexOf(part, at + 1)) count += 1;
  return count;
}
