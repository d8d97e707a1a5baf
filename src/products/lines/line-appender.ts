/** Lines of a byte stream become records: split, appended as they arrive, and bounded on the way. */
import { required } from '../../base/assert.ts';
import type { LineMemory } from '../../codec/line-memory.ts';
import { ValueRanges, StagedRecords } from '../../internal.ts';
import { MIB } from '../../limits/limits.ts';
import type { BoundedAppender } from './bounded-appender.ts';
import type { FormGate } from './form-gate.ts';
import type { JsonLinesWatch } from './json-doubts.ts';
import { LineSplitter, type LongLine } from './line-splitter.ts';
import { LineLedger } from './line-ledger.ts';
import { refuse } from '../../text/json-line.ts';
import type { LineReader } from '../../text/line-reader.ts';
import { type KernelReader, type Stretch, unsure } from '../../text/kernel-reader.ts';
import type { TableShape } from '../../text/table-shape.ts';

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
  /** The number of the line that the next row begins on. */
  readonly line: number;
  /** Whether that row has a quote that is still open. */
  readonly isOpen: boolean;
  /** Once the header is known, if the kernel can read the rows. */
  readonly shape: TableShape | undefined;
  /** Keeps lines back until the header is known. Returns those that are now due for `push` or `skip`. */
  belowHeader(lines: ValueRanges): ValueRanges;
  push(lines: ValueRanges): Iterable<Rows>;
  /** The kernel has taken so many lines. */
  skip(lines: number): void;
  end(): Iterable<Rows>;
}

export interface LineOptions {
  /** Of a line, without what ends it. */
  readonly maxLineBytes: number;
  /** How far a line that is too long is read to report its size. Default: not at all. */
  readonly measuredBytes?: number;
  /** Of `\r\n` at the end of a line neither is part of it. Default: the carriage return is. */
  readonly trim?: boolean;
  /** Makes the records of lines. Default lines as they are, which takes a small part of the time. */
  readonly reader?: LineReader | undefined;
  /** Stages the usual lines in place of the reader. */
  readonly kernel?: KernelReader | undefined;
  /** Lines pass it before they become records. */
  readonly gate?: FormGate | undefined;
  /** Finds the lines to reject: their problems, by their index. */
  readonly check?: ((lines: ValueRanges) => readonly [number, string][]) | undefined;
  /** As for the `LineSplitter`. */
  readonly jsonAdvice?: string | undefined;
  /** Sees the lines that are stored. */
  readonly jsonWatch?: JsonLinesWatch | undefined;
  /** Default: no line is skipped, and the first that is rejected ends the input. */
  readonly ledger?: LineLedger | undefined;
  /** Needs a reader. Default: each line is a row. */
  readonly table?: Table | undefined;
}

export class LineAppender {
  readonly #appender: BoundedAppender;
  readonly #splitter: LineSplitter;
  readonly #reader: LineReader | undefined;
  readonly #gate: FormGate | undefined;
  readonly #check: LineOptions['check'];
  readonly #maxLineBytes: number;
  readonly #jsonWatch: JsonLinesWatch | undefined;
  readonly #ledger: LineLedger;
  readonly #table: Table | undefined;
  readonly #kernel: KernelReader | undefined;
  /** Those that are not handed to the appender yet. */
  #records = new StagedRecords();
  /** The number of the first line that has not passed the gate. */
  #nextLine = 1;

  /** Others may use the memory while a call waits. */
  constructor(memory: LineMemory, appender: BoundedAppender, options: LineOptions) {
    const { maxLineBytes, measuredBytes, trim, reader, jsonAdvice } = options;
    this.#appender = appender;
    this.#splitter = new LineSplitter(memory, maxLineBytes, trim ?? false, measuredBytes, jsonAdvice);
    this.#reader = reader;
    this.#gate = options.gate;
    this.#check = options.check;
    this.#maxLineBytes = maxLineBytes;
    this.#jsonWatch = options.jsonWatch;
    this.#ledger = options.ledger ?? new LineLedger();
    this.#table = options.table;
    this.#kernel = options.kernel;
  }

  /** Lines seen so far. */
  get count(): number {
    return this.#splitter.lines;
  }

  /** Bytes that are kept of a line whose end has not arrived. */
  get pendingBytes(): number {
    return this.#splitter.pendingBytes;
  }

  /** Appends the lines that end in `chunk`, also those in front of one that is refused; resolves when it takes more. */
  async push(chunk: Buffer): Promise<void> {
    for (const lines of this.#splitter.split(chunk)) await this.#pass(lines);
  }

  /** Appends the last line, when no newline ended it. */
  async end(): Promise<void> {
    this.#jsonWatch?.noteEnd();
    for (const lines of this.#splitter.end()) await this.#pass(lines);
    for (const lines of this.#gate?.settle() ?? []) await this.#append(lines);
    if (this.#table !== undefined) await this.#appendSteps(this.#stageRows(this.#table.end()));
  }

  /** Appends the whole lines that wait at the gate, when the input is stopped before its end. */
  async stop(): Promise<void> {
    for (const lines of this.#gate?.release() ?? []) await this.#append(lines);
  }

  async #pass(part: ValueRanges | LongLine): Promise<void> {
    if (part instanceof ValueRanges) {
      for (const lines of this.#gate?.pass(part) ?? [part]) await this.#appendChecked(lines);
      return;
    }
    // Such a line may open or close a quote, so nobody knows where the next row begins.
    if (this.#table !== undefined) throw part.reason;
    const held = this.#gate?.settle(part.text.subarray(0, this.#maxLineBytes)) ?? [];
    for (const lines of held) await this.#append(lines);
    this.#reject(part.text, part.reason, part.isLast);
  }

  async #appendChecked(given: ValueRanges): Promise<void> {
    const problems = this.#check?.(given) ?? [];
    if (problems.length === 0) return this.#append(given);
    const lines = given.kept();
    let start = 0;
    for (const [index, problem] of problems) {
      await this.#append(sliceOf(lines, start, index));
      this.#reject(untrimmed(lines, index), refuse(this.#nextLine, problem), true);
      start = index + 1;
    }
    await this.#append(sliceOf(lines, start, lines.length));
  }

  /** The next line, or a part of it. */
  #reject(text: Buffer, reason: Error, isLast: boolean): void {
    if (this.#nextLine >= this.#ledger.fromLine) this.#ledger.reject(text, reason, isLast);
    if (isLast) this.#ledger.reach((this.#nextLine += 1));
  }

  #append(all: ValueRanges): Promise<void> {
    const next = (this.#nextLine += all.length);
    if (this.#table !== undefined) {
      const lines = this.#table.belowHeader(all);
      this.#ledger.reach(this.#table.line);
      return this.#appendSteps(this.#stageLines(lines, next - lines.length));
    }
    const first = Math.max(next - all.length, this.#ledger.fromLine);
    if (first >= next) return Promise.resolve();
    const lines = next - first === all.length ? all : sliceOf(all.kept(), all.length - (next - first), all.length);
    if (this.#reader !== undefined) return this.#appendSteps(this.#stageLines(lines, first));
    this.#ledger.take(first, lines.length);
    this.#ledger.reach(next);
    this.#appender.append(lines);
    this.#jsonWatch?.see(lines, first);
    return this.#appender.room();
  }

  /** Appends what each step has staged, also in front of a fault. */
  async #appendSteps(steps: Iterator<void>): Promise<void> {
    for (let isDone = false; !isDone;) {
      try {
        isDone = steps.next().done === true;
      } finally {
        this.#handOver();
      }
      await this.#appender.room();
      this.#ledger.forget(this.#appender.kept.records);
    }
  }

  #handOver(): void {
    const records = this.#records;
    this.#records = new StagedRecords();
    this.#appender.append(records);
    records.release();
  }

  /** `first` is the number of the first line. Yields whenever enough is staged. */
  *#stageLines(given: ValueRanges, first: number): Generator<void, void> {
    let lines = given;
    for (let index = 0; index < lines.length;) {
      const { sureEnd, unsureEnd } = this.#stageSure(lines, index, first);
      // Others may use the memory of the lines at a yield.
      if (sureEnd < unsureEnd || this.#isFull) lines = lines.kept();
      if (sureEnd < unsureEnd) {
        const rest = sliceOf(lines, sureEnd, unsureEnd);
        yield* this.#stageRows(this.#table?.push(rest) ?? [rowsOf(rest, first + sureEnd)]);
      }
      index = unsureEnd;
      if (this.#isFull) yield;
    }
    this.#jsonWatch?.see(lines, first);
  }

  get #isFull(): boolean {
    return this.#records.bytes >= BYTES_AT_ONCE;
  }

  #stageSure(lines: ValueRanges, index: number, first: number): Stretch {
    const [kernel, table, ledger] = [this.#kernel, this.#table, this.#ledger];
    if (kernel === undefined || (table !== undefined && table.shape === undefined)) return unsure(index, lines.length);
    if (first + index < ledger.fromLine) return unsure(index, Math.min(lines.length, ledger.fromLine - first));
    const stretch = kernel.stage(lines, index, this.#records, table?.shape, table?.isOpen);
    const { sureEnd, length } = stretch;
    if (sureEnd === index) return stretch;
    if (length === sureEnd - index) ledger.take(first + index, length);
    else for (let record = 0; record < length; record += 1) ledger.take(first + stretch.lineOf(record), 1);
    ledger.reach(first + sureEnd);
    table?.skip(sureEnd - index);
    return stretch;
  }

  /** As `stageLines`, with the reader. */
  *#stageRows(parts: Iterable<Rows>): Generator<void, void> {
    for (const rows of parts) {
      this.#ledger.reach(rows.line(0));
      for (let index = 0; index < rows.length; index += 1) {
        if (rows.line(index) >= this.#ledger.fromLine) this.#stageRow(rows, index);
        this.#ledger.reach(rows.line(index + 1));
        if (this.#isFull) yield;
      }
    }
  }

  #stageRow(rows: Rows, index: number): void {
    const line = rows.line(index);
    try {
      const record = required(this.#reader, 'rows have a reader')(rows.value(index), line);
      if (record === undefined) return;
      this.#records.push(record, record.publishingId);
    } catch (error) {
      this.#ledger.reject(rows.text(index), error);
      return;
    }
    this.#ledger.take(line, 1);
  }
}

function rowsOf(lines: ValueRanges, first: number): Rows {
  return {
    length: lines.length,
    line: (index) => first + index,
    text: (index) => untrimmed(lines, index),
    value: (index) => lines.value(index),
  };
}

/** Of lines in memory that stays. */
function sliceOf({ bytes, ranges }: ValueRanges, start: number, end: number): ValueRanges {
  return new ValueRanges(bytes, ranges.subarray(2 * start, 2 * end));
}

/** A line with the CR that the splitter may have left out. */
function untrimmed({ bytes, ranges }: ValueRanges, index: number): Buffer {
  const end = ranges[2 * index + 1] as number;
  return bytes.subarray(ranges[2 * index], bytes[end] === CARRIAGE_RETURN ? end + 1 : end);
}
