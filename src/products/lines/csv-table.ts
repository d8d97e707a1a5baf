/** Lines of CSV become JSON objects. Every cell stays a string, so no id loses a leading zero or a last digit. */
import { isUtf8 } from 'node:buffer';
import { flat } from '../../base/write-text.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { quote } from '../../errors/quote.ts';
import { ValueRanges } from '../../internal.ts';
import { MIB } from '../../limits/limits.ts';
import { ByteCollector } from './byte-collector.ts';
import { type CsvHeader, findHeader, type HeaderOptions, NOT_UTF8 } from './csv-header.ts';
import { reorderedTest } from './csv-reordered.ts';
import { type CsvRow, csvRows, isEmptyRow, joinedRowsProblem, NO_QUOTING, QUOTE_FAULTS } from './csv-rows.ts';
import { refuse } from '../../text/json-line.ts';
import { type TableShape, tableShape } from '../../text/table-shape.ts';
import type { Rows, Table } from './line-appender.ts';

export interface CsvOptions extends HeaderOptions {
  readonly maxRowBytes: number;
  /** Gets the text up to the end of the header, before any row is given out. */
  readonly onHeader: (text: Buffer, names: CsvHeader['names']) => void;
}

const HEAD_BYTES_MAX: number = MIB;
const LINE_END: Buffer = Buffer.from('\n');
const BLANK: Buffer = Buffer.alloc(0);

export class CsvTable implements Table {
  shape: TableShape | undefined;
  readonly #options: CsvOptions;
  /** Whole lines: the first ones until the header is known, and later those of a row with an open quote. */
  readonly #held: ByteCollector = new ByteCollector();
  /** The number of the first of them. */
  #line = 1;
  #header: CsvHeader | undefined;
  /** By column, the JSON in front of its value. */
  #members: readonly (string | undefined)[] = [];
  /** What a later header would hold. Empty if there can be none. */
  #names: readonly string[] = [];
  #isReordered: (cells: readonly string[]) => boolean = () => false;
  #hasWarned = false;

  constructor(options: CsvOptions) {
    this.#options = options;
  }

  get line(): number {
    return this.#line;
  }

  get isOpen(): boolean {
    return this.#header !== undefined && this.#held.length > 0;
  }

  belowHeader(lines: ValueRanges): ValueRanges {
    if (this.#header !== undefined) return lines;
    this.#hold(lines);
    this.#header = this.#takeHeader(false);
    return linesIn(this.#header === undefined ? BLANK : this.#held.take());
  }

  skip(lines: number): void {
    this.#line += lines;
  }

  *push(lines: ValueRanges): Generator<Rows, void> {
    const isInQuotes = this.isOpen;
    const text = this.#hold(lines);
    // A long cell must not be parsed again for each chunk that cannot end it.
    if (!isInQuotes || text.toString('latin1').replaceAll('""', '').includes('"')) yield* this.#split(false);
    const { maxRowBytes: maxBytes } = this.#options;
    if (this.#held.length <= maxBytes) return;
    const problem = `a quote is not closed within ${maxBytes} bytes, which is the most that a row may have`;
    throw refuse(this.#line, `${problem}: ${NO_QUOTING}`, 'ERR_MILLRACE_RECORD_TOO_LARGE', { maxBytes });
  }

  *end(): Generator<Rows, void> {
    yield* this.#split(true);
    const { headerLine } = this.#options;
    if (this.#header !== undefined || headerLine === undefined) return;
    throw invalid(`the input has no header on line ${headerLine}: check --header-line`);
  }

  /** Where the names come from, for errors. */
  get #source(): string {
    return this.#options.columns === undefined ? 'the header' : '--columns';
  }

  #hold({ bytes, ranges }: ValueRanges): Buffer {
    const text = bytes.subarray(ranges[0], ranges.at(-1));
    this.#held.push(text);
    this.#held.push(LINE_END);
    return text;
  }

  *#split(isLast: boolean): Generator<Rows, void> {
    const header = (this.#header ??= this.#takeHeader(isLast));
    if (header === undefined) return;
    const text = this.#held.take();
    const first = this.#line;
    const rows: CsvRow[] = [];
    let problem: string | undefined;
    for (const row of csvRows(text, { separator: header.separator, quote: this.#options.quote }, first)) {
      if (row.fault === 'open' && !isLast) {
        this.#held.push(text.subarray(row.start));
        break;
      }
      problem = this.#problemOfRest(row, header);
      if (problem !== undefined) break;
      rows.push(row);
      this.#line = row.nextLine;
    }
    yield {
      length: rows.length,
      line: (index) => rows[index - 1]?.nextLine ?? first,
      text: (index) => (rows[index] as CsvRow).text,
      value: (index) => this.#jsonOf(rows[index] as CsvRow, header),
    };
    if (problem !== undefined) throw refuse(this.#line, problem);
  }

  #takeHeader(isLast: boolean): CsvHeader | undefined {
    const text = this.#held.take();
    const isFull = text.length > HEAD_BYTES_MAX;
    const { columns, headerLine } = this.#options;
    // Without a header, the first row may be as long as any other.
    const isShortened = isFull && (columns === undefined || headerLine !== undefined);
    const head = isShortened ? text.subarray(0, text.lastIndexOf(LINE_END, HEAD_BYTES_MAX) + 1) : text;
    const header = findHeader(head, !isLast && !isFull, this.#options);
    if (header === undefined && isFull) throw invalid(`the CSV header must be in the first ${HEAD_BYTES_MAX} bytes`);
    this.#held.push(text.subarray(header?.end ?? 0));
    if (header === undefined) return undefined;
    this.#line = header.nextLine;
    this.#members = header.names.map((name) => (name === undefined ? undefined : `${JSON.stringify(name)}:`));
    if (this.#options.singleHeader !== true) this.#names = header.replaced ?? header.names.map((name) => name ?? '');
    this.#isReordered = reorderedTest(this.#names);
    const { keyField, timestampField, streamField } = this.#options;
    const fields = [keyField, timestampField, streamField];
    this.shape = tableShape({ ...this.#options, ...header }, header.names, this.#names, fields);
    this.#options.onHeader(text.subarray(0, header.end), header.names);
    return header;
  }

  /** What makes the rows behind this one doubtful too, so that setting it aside would not help. */
  #problemOfRest(row: CsvRow, { separator, names }: CsvHeader): string | undefined {
    const { line, cells, fault } = row;
    if (fault === 'open' || fault === 'unpaired') return QUOTE_FAULTS[fault];
    if (!this.#isReordered(cells))
      return joinedRowsProblem(row, { separator, quote: this.#options.quote }, names.length);
    return (
      'the row holds the names of the columns in another order: if it is data, add --single-header; if another ' +
      `file begins on line ${line}, ingest that by itself instead of resuming`
    );
  }

  /** Written as text, because an object would reorder names that are numbers, and treat `__proto__` specially. */
  #jsonOf(row: CsvRow, { names, separator }: CsvHeader): Buffer {
    const { line, cells, fault } = row;
    if (fault !== undefined) throw refuse(line, QUOTE_FAULTS[fault]);
    if (isEmptyRow(row)) return BLANK;
    if (!isUtf8(row.text)) throw refuse(line, NOT_UTF8);
    if (cells.length !== names.length) {
      const remedy = this.#options.quote === 'none' ? 'cannot be read with --quote none' : 'must be in quotes';
      const advice = cells.length > names.length ? `: a cell that contains ${quote(separator)} ${remedy}` : '';
      throw refuse(
        line,
        `the row must have as many cells as ${this.#source}, ${names.length}, not ${cells.length}${advice}`,
      );
    }
    if (cells.every((cell, index) => cell.trim() === this.#names[index])) {
      // In a single column, it may as well be a value.
      const isSkipped = names.length > 1;
      const fate = isSkipped ? 'skipped without --single-header, but a title above them counts as data' : 'stored';
      if (!this.#hasWarned) this.#options.warn(`line ${line} repeats the header: such rows are ${fate}`);
      this.#hasWarned = true;
      if (isSkipped) return BLANK;
    }
    const members: string[] = [];
    cells.forEach((cell, index) => {
      const member = this.#members[index];
      if (member === undefined) {
        if (cell.trim() === '') return;
        if (index > 0) throw refuse(line, `column ${index + 1} has a value, but no name in ${this.#source}`);
        members.push(`"":${JSON.stringify(cell)}`);
      } else if (cell === '' && names[index] === this.#options.keyField) {
        throw refuse(line, `column ${index + 1} holds the key, and must not be empty`);
      } else members.push(member + JSON.stringify(cell));
    });
    return Buffer.from(flat(`{${members.join(',')}}`));
  }
}

/** `text` is empty or ends with LF. */
function linesIn(text: Buffer): ValueRanges {
  const ranges: number[] = [];
  for (let start = 0; start < text.length; start = (ranges.at(-1) as number) + 1) {
    ranges.push(start, text.indexOf(LINE_END, start));
  }
  return new ValueRanges(text, Uint32Array.from(ranges));
}
