/** Lines of a byte stream become records: cut, appended as they arrive, and bounded on the way. */
import type { LineMemory } from '../codec/line-memory.ts';
import { MIB } from '../limits/limits.ts';
import { NO_HEADERS } from '../record/header-format.ts';
import type { PackedValues } from '../record/packed-values.ts';
import type { BoundedAppender } from './bounded-appender.ts';
import type { FormWatch } from './input-forms.ts';
import type { JsonLinesWatch } from './json-doubts.ts';
import { LineCutter } from './line-cutter.ts';
import type { LineReader } from './line-reader.ts';
import type { LineRecord } from './record-line.ts';

/** Headers that every record gets can make a chunk of short lines thousands of times its size. */
const HEADER_BYTES_AT_ONCE: number = MIB;

export interface LineOptions {
  /** Of a line, without what ends it. */
  readonly maxLineBytes: number;
  /** How far a line that is too long is read to report its size. Default: not at all. */
  readonly measuredBytes?: number;
  /** Of `\r\n` at the end of a line neither is part of it. Default: the carriage return is. */
  readonly trim?: boolean;
  /** Makes the records of lines. Default lines as they are, which takes a small part of the time. */
  readonly reader?: LineReader | undefined;
  /** Is shown the first lines. */
  readonly watch?: FormWatch | undefined;
  /** Is shown all lines. */
  readonly jsonWatch?: JsonLinesWatch | undefined;
}

export class LineAppender {
  readonly #appender: BoundedAppender;
  readonly #cutter: LineCutter;
  readonly #reader: LineReader | undefined;
  readonly #watch: FormWatch | undefined;
  readonly #jsonWatch: JsonLinesWatch | undefined;

  /** Others may use the memory while a call waits. */
  constructor(memory: LineMemory, appender: BoundedAppender, options: LineOptions) {
    const { maxLineBytes, measuredBytes, trim, reader, watch } = options;
    this.#appender = appender;
    this.#cutter = new LineCutter(memory, maxLineBytes, trim ?? false, measuredBytes);
    this.#reader = reader;
    this.#watch = watch;
    this.#jsonWatch = options.jsonWatch;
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
  }

  #append(lines: PackedValues, isUnended: boolean): Promise<void> {
    const reader = this.#reader;
    if (reader !== undefined) return this.#appendRecords(lines.kept(), reader, isUnended);
    this.#appender.append(lines, lines.valueBytes);
    for (let index = 0; index < lines.length; index += 1) if (!this.#show(lines, index)) break;
    this.#jsonWatch?.see(lines, this.#cutter.lines - lines.length + 1, isUnended);
    return this.#appender.room();
  }

  /** Whether the watch wanted the line. */
  #show(lines: PackedValues, index: number): boolean {
    if (this.#watch === undefined || this.#watch.isDone) return false;
    this.#watch.see(lines.value(index));
    return true;
  }

  /** Records are views of their lines, whose memory has to stay. */
  async #appendRecords(lines: PackedValues, reader: LineReader, isUnended: boolean): Promise<void> {
    const first = this.#cutter.lines - lines.length + 1;
    for (let index = 0; index < lines.length;) {
      const records: LineRecord[] = [];
      let bytes = 0;
      let keyBytes = 0;
      let headerBytes = 0;
      try {
        for (; index < lines.length && headerBytes < HEADER_BYTES_AT_ONCE; index += 1) {
          const record = reader(lines.value(index), first + index);
          if (record === undefined) continue;
          this.#show(lines, index);
          records.push(record);
          bytes += record.value?.length ?? 0;
          keyBytes += record.key?.length ?? 0;
          for (const [name, value] of record.headers ?? NO_HEADERS) headerBytes += name.length + (value?.length ?? 0);
        }
      } finally {
        this.#appender.append(records, bytes, keyBytes + headerBytes);
      }
      await this.#appender.room();
    }
    this.#jsonWatch?.see(lines, first, isUnended);
  }
}
