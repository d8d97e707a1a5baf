/** Lines of a byte stream become records: cut, appended as they arrive, and bounded on the way. */
import { required } from '../../base/assert.ts';
import type { LineMemory } from '../../codec/line-memory.ts';
import { NO_HEADERS, PackedValues } from '../../internal.ts';
import { MIB } from '../../limits/limits.ts';
import type { BoundedAppender } from './bounded-appender.ts';
import type { FormWatch } from './input-forms.ts';
import type { JsonLinesWatch } from './json-doubts.ts';
import { LineCutter } from './line-cutter.ts';
import { LineLedger } from './line-ledger.ts';
import type { LineReader } from './line-reader.ts';
import type { LineRecord } from './record-line.ts';
import type { LineMeter } from './record-meter.ts';

/** Headers and column names, which every record gets, can make a chunk of short lines thousands of times its size. */
const BYTES_AT_ONCE: number = MIB;
const CARRIAGE_RETURN = 13;

/** Consecutive parts of the input, of one line or more, each of which may become a record. */
export interface Rows {
  readonly length: number;
  /** The number of a row's first line. For `length`, that of the line behind the last row. */
  line(index: number): number;
  /** As it was written, without its last LF. */
  text(index: number): Buffer;
  /** What the reader gets. Throws if the row is rejected. */
  value(index: number): Buffer;
}

/** Joins lines to rows. Throws behind the rows in front of a fault that ends the input. */
export interface Table {
  push(lines: PackedValues): Iterable<Rows>;
  end(): Iterable<Rows>;
}

export interface LineOptions {
  /** Of a line, without what ends it. */
  readonly maxLineBytes: number;
  /** How far a line that is too long is read to report its size. Default: not at all. */
  readonly measuredBytes?: number;
  readonly meter?: LineMeter | undefined;
  /** Of `\r\n` at the end of a line neither is part of it. Default: the carriage return is. */
  readonly trim?: boolean;
  /** Makes the records of lines. Default lines as they are, which takes a small part of the time. */
  readonly reader?: LineReader | undefined;
  /** Is shown the first lines. */
  readonly watch?: FormWatch | undefined;
  /** Is shown all lines. */
  readonly jsonWatch?: JsonLinesWatch | undefined;
  /** Default: no line is skipped, and the first that is rejected ends the input. */
  readonly ledger?: LineLedger | undefined;
  /** Needs a reader. Default: each line is a row. */
  readonly table?: Table | undefined;
}

export class LineAppender {
  readonly #appender: BoundedAppender;
  readonly #cutter: LineCutter;
  readonly #reader: LineReader | undefined;
  readonly #watch: FormWatch | undefined;
  readonly #jsonWatch: JsonLinesWatch | undefined;
  readonly #ledger: LineLedger;
  readonly #table: Table | undefined;

  /** Others may use the memory while a call waits. */
  constructor(memory: LineMemory, appender: BoundedAppender, options: LineOptions) {
    const { maxLineBytes, measuredBytes, trim, reader, watch } = options;
    this.#appender = appender;
    this.#cutter = new LineCutter(memory, maxLineBytes, trim ?? false, measuredBytes, options.meter);
    this.#reader = reader;
    this.#watch = watch;
    this.#jsonWatch = options.jsonWatch;
    this.#ledger = options.ledger ?? new LineLedger();
    this.#table = options.table;
  }

  /** Lines seen so far. */
  get count(): number {
    return this.#cutter.lines;
  }

  /** Bytes that are kept of a line whose end has not arrived. */
  get pendingBytes(): number {
    return this.#cutter.pendingBytes;
  }

  /** Appends the lines that end in `chunk`, also those in front of one that is refused; resolves when it takes more. */
  async push(chunk: Buffer): Promise<void> {
    for (const lines of this.#cutter.cut(chunk)) await this.#append(lines, false);
  }

  /** Appends the last line, when no newline ended it. */
  async end(): Promise<void> {
    for (const lines of this.#cutter.end()) await this.#append(lines, true);
    if (this.#table !== undefined) await this.#appendTable(this.#table.end());
  }

  #append(all: PackedValues, isUnended: boolean): Promise<void> {
    if (this.#table !== undefined) return this.#appendTable(this.#table.push(all));
    const next = this.#cutter.lines + 1;
    const first = Math.max(next - all.length, this.#ledger.fromLine);
    if (first >= next) return Promise.resolve();
    const lines = next - first === all.length ? all : lastOf(all, next - first);
    if (this.#reader !== undefined) return this.#appendParsed(lines.kept(), first, isUnended);
    this.#ledger.take(first, lines.length);
    this.#ledger.reach(next);
    this.#appender.append(lines, lines.valueBytes);
    for (let index = 0; index < lines.length; index += 1) if (!this.#show(lines, index)) break;
    this.#jsonWatch?.see(lines, first, isUnended);
    return this.#appender.room();
  }

  /** Whether the watch wanted the line. */
  #show(lines: Pick<Rows, 'value'>, index: number): boolean {
    if (this.#watch === undefined || this.#watch.isDone) return false;
    this.#watch.see(lines.value(index));
    return true;
  }

  async #appendTable(parts: Iterable<Rows>): Promise<void> {
    for (const rows of parts) await this.#appendRecords(rows);
  }

  /** Records are views of their lines, whose memory has to stay. */
  async #appendParsed(lines: PackedValues, first: number, isUnended: boolean): Promise<void> {
    await this.#appendRecords({
      length: lines.length,
      line: (index) => first + index,
      text: (index) => untrimmed(lines, index),
      value: (index) => lines.value(index),
    });
    this.#jsonWatch?.see(lines, first, isUnended);
  }

  async #appendRecords(rows: Rows): Promise<void> {
    const reader = required(this.#reader, 'rows have a reader');
    for (let index = 0; index < rows.length;) {
      const records: LineRecord[] = [];
      let bytes = 0;
      let keyBytes = 0;
      let headerBytes = 0;
      try {
        for (; index < rows.length && bytes + headerBytes < BYTES_AT_ONCE; index += 1) {
          const record = this.#read(rows, index, reader);
          if (record === undefined) continue;
          this.#show(rows, index);
          records.push(record);
          bytes += record.value?.length ?? 0;
          keyBytes += record.key?.length ?? 0;
          for (const [name, value] of record.headers ?? NO_HEADERS) headerBytes += name.length + (value?.length ?? 0);
        }
      } finally {
        this.#ledger.reach(rows.line(index));
        this.#appender.append(records, bytes, keyBytes + headerBytes);
      }
      await this.#appender.room();
      this.#ledger.forget(this.#appender.kept.records);
    }
  }

  /** `undefined` for a row that is skipped or set aside. */
  #read(rows: Rows, index: number, reader: LineReader): LineRecord | undefined {
    const line = rows.line(index);
    if (line < this.#ledger.fromLine) return undefined;
    try {
      const record = reader(rows.value(index), line);
      if (record !== undefined) this.#ledger.take(line, 1);
      return record;
    } catch (error) {
      this.#ledger.reject(rows.text(index), error);
      return undefined;
    }
  }
}

function lastOf(lines: PackedValues, count: number): PackedValues {
  const { bytes, ranges } = lines.kept();
  return new PackedValues(bytes, ranges.slice(-2 * count));
}

/** A line with the CR that the cutter may have left out. */
function untrimmed({ bytes, ranges }: PackedValues, index: number): Buffer {
  const end = ranges[2 * index + 1] as number;
  return bytes.subarray(ranges[2 * index], bytes[end] === CARRIAGE_RETURN ? end + 1 : end);
}
