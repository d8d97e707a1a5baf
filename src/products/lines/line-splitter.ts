/** Splits a byte stream into lines without making an object of any of them. */
import { assert } from '../../base/assert.ts';
import type { LineMemory } from '../../codec/line-memory.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { ValueRanges } from '../../internal.ts';
import { ByteCollector } from './byte-collector.ts';
import { afterSpace, OPEN_BRACE, OPEN_BRACKET } from '../../text/json-scanner.ts';

const NEWLINE = 10;
const CARRIAGE_RETURN = 13;

/** A part of a line that is too long. The first has more bytes than a line may have. */
export interface LongLine {
  readonly text: Buffer;
  /** `ERR_MILLRACE_RECORD_TOO_LARGE`. */
  readonly reason: MillraceError;
  readonly isLast: boolean;
}

/** A line ends at `\n`, which is not part of it; anything else is, `\r` too unless `trim` is set. */
export class LineSplitter {
  readonly #memory: LineMemory;
  readonly #maxLineBytes: number;
  readonly #measuredBytes: number;
  readonly #trim: boolean;
  readonly #jsonAdvice: string | undefined;
  /** The beginning of a line whose end has not arrived. */
  readonly #pending: ByteCollector = new ByteCollector();
  #lines = 0;
  /** Why the line whose end has not arrived is too long. Nothing is kept of it. */
  #overflow: MillraceError | undefined;

  /**
   * `trim`: of `\r\n` at the end of a line neither is part of it. `measuredBytes`: where lines are values, one that is
   * too long is read this far, so that its error has the details of a record that is too large. `jsonAdvice` is
   * for a first line that is too long and begins as JSON does.
   */
  constructor(
    memory: LineMemory,
    maxLineBytes: number,
    trim: boolean,
    measuredBytes: number = maxLineBytes,
    jsonAdvice?: string,
  ) {
    this.#jsonAdvice = jsonAdvice;
    this.#memory = memory;
    this.#maxLineBytes = maxLineBytes;
    this.#measuredBytes = measuredBytes;
    this.#trim = trim;
  }

  /** Lines delivered so far. */
  get lines(): number {
    return this.#lines;
  }

  /** Bytes that are kept of a line whose end has not arrived. */
  get pendingBytes(): number {
    return this.#pending.length;
  }

  /**
   * The lines that end in the next chunk. They are used before anybody else uses the memory, or kept with
   * `lines.kept()`. One that is too long comes in parts, so that input without any newline cannot fill the memory.
   */
  *split(chunk: Buffer): Generator<ValueRanges | LongLine, void> {
    let rest = chunk;
    while (rest.length > 0) {
      if (this.#pending.length > 0 || this.#overflow !== undefined) {
        const end = rest.indexOf(NEWLINE);
        yield* this.#keep(end < 0 ? rest : rest.subarray(0, end));
        if (end < 0) return;
        yield* this.end();
        rest = rest.subarray(end + 1);
        continue;
      }
      const piece = this.#inMemory(rest);
      const ranges = this.#memory.split(piece, this.#trim);
      const tooLong = piece.length > this.#maxLineBytes ? this.#firstTooLong(ranges) : -1;
      const good = tooLong < 0 ? ranges : ranges.subarray(0, 2 * tooLong);
      const start = tooLong < 0 ? piece.lastIndexOf(NEWLINE) + 1 : (ranges[2 * tooLong] as number);
      const end = tooLong < 0 ? piece.length : piece.indexOf(NEWLINE, start);
      if (good.length > 0) yield this.#counted(new ValueRanges(piece, good, this.#memory));
      // Of the chunk: the piece may have been overwritten meanwhile.
      yield* this.#keep(rest.subarray(start, end));
      rest = rest.subarray(end);
    }
  }

  /** Ends the line that is pending: the last one of an input, when no `\n` ended it. */
  *end(): Generator<ValueRanges | LongLine, void> {
    const text = this.#pending.take();
    const end = this.#trim && text.at(-1) === CARRIAGE_RETURN ? text.length - 1 : text.length;
    const reason = end > this.#maxLineBytes ? this.#lineTooLong(text.subarray(0, end)) : this.#overflow;
    if (reason !== undefined) {
      [this.#overflow, this.#lines] = [undefined, this.#lines + 1];
      yield { text, reason, isLast: true };
    } else if (text.length > 0) yield this.#counted(new ValueRanges(text, Uint32Array.of(0, end)));
  }

  /** As much of `bytes` as the memory takes at once, in it. */
  #inMemory(bytes: Buffer): Buffer {
    if (this.#memory.holds(bytes)) return bytes;
    const [scratch] = this.#memory.inputs;
    assert(scratch !== undefined, 'there is memory for chunks that lie elsewhere');
    const length = bytes.copy(scratch);
    return scratch.subarray(0, length);
  }

  #counted(lines: ValueRanges): ValueRanges {
    this.#lines += lines.length;
    return lines;
  }

  /** -1 when there is none. */
  #firstTooLong(ranges: Uint32Array): number {
    for (let index = 0; 2 * index < ranges.length; index += 1) {
      if ((ranges[2 * index + 1] as number) - (ranges[2 * index] as number) > this.#maxLineBytes) return index;
    }
    return -1;
  }

  *#keep(part: Buffer): Generator<LongLine, void> {
    if (part.length === 0) return;
    let text = part;
    if (this.#overflow === undefined) {
      this.#pending.push(part);
      const trimmed = this.#trim && part.at(-1) === CARRIAGE_RETURN ? 1 : 0;
      if (this.#pending.length - trimmed <= this.#measuredBytes) return;
      text = this.#pending.take();
    }
    yield { text, reason: (this.#overflow ??= this.#lineTooLong(text)), isLast: false };
  }

  /** `beginning` is the whole line, or more than is measured. */
  #lineTooLong(beginning: Buffer): MillraceError {
    const { length: bytes } = beginning;
    const measured = bytes > this.#measuredBytes ? {} : { bytes, maxRecordBytes: this.#maxLineBytes };
    const line = this.#lines + 1;
    const first = beginning[afterSpace(beginning, 0)];
    const isJson = line === 1 && (first === OPEN_BRACE || first === OPEN_BRACKET);
    const advice = (isJson ? this.#jsonAdvice : undefined) ?? 'each record must be one line that ends with a newline';
    return new MillraceError(
      'ERR_MILLRACE_RECORD_TOO_LARGE',
      `line ${line} exceeds ${this.#maxLineBytes} bytes: ${advice}`,
      { details: { line, maxBytes: this.#maxLineBytes, ...measured } },
    );
  }
}
