/** The one path from the bytes of an input to records, for the command line and for HTTP. */
import type { LineMemory } from '../../codec/line-memory.ts';
import { LARGE_BODY_BYTES } from '../../limits/limits.ts';
import type { BoundedAppender } from './bounded-appender.ts';
import { CrLines } from './cr-lines.ts';
import { type Chunks, decoded } from './input-decoder.ts';
import { FormGate } from './form-gate.ts';
import {
  generalAdvice,
  innerAdvice,
  isJson,
  type OptionNames,
  sequenceAdvice,
  type Warn,
} from '../../text/input-forms.ts';
import { JsonSplitter } from '../../text/json-splitter.ts';
import { afterSpace, OPEN_BRACE, OPEN_BRACKET } from '../../text/json-scanner.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { gluedLines } from './glued-lines.ts';
import { JsonLinesWatch } from './json-doubts.ts';
import { LineAppender, type LineOptions } from './line-appender.ts';
import { KernelReader } from '../../text/kernel-reader.ts';
import { type LastId, type LineReader, lineReader, parsesLines, type ReaderOptions } from '../../text/line-reader.ts';

export interface LineInputOptions extends ReaderOptions, Pick<LineOptions, 'ledger' | 'table'> {
  /** With the format `json`, the path of the array that holds the records. */
  readonly jsonPath?: string | undefined;
  /** Nobody has named the format, so the beginning of the input is checked for signs that it is not lines. */
  readonly isFormatAssumed?: boolean;
  /** Decode nothing, refuse no form of input, and end lines at LF only. */
  readonly raw: boolean;
  /** Of `\r\n` at the end of a line neither is part of it. */
  readonly crlf: boolean;
  readonly maxLineBytes: number;
  /** The input throws its reason when the user stops it. That is no fault, and only the whole lines are stored. */
  readonly signal?: AbortSignal;
  /** Limits what compressed input expands to. */
  readonly bound?: (chunks: Chunks) => Chunks;
  /**
   * Waits for the lines of a chunk to be taken, and for whatever else has to come before the next chunk. `heldBytes`
   * says what is kept by then of lines that are not whole.
   */
  readonly pace: (taken: Promise<void>, heldBytes: () => number) => Promise<void>;
}

/**
 * Resolves when all lines are handed to the appender. When it rejects, the whole lines in front of the fault are, and
 * no part of a line. Each chunk is used up before the next is asked for.
 */
export async function appendLines(
  input: Chunks,
  memory: LineMemory,
  appender: BoundedAppender,
  options: LineInputOptions,
): Promise<void> {
  const { format, raw, names, warn, pace, ledger, signal } = options;
  const sink = (format === 'json' ? elementSink : lineSink)(memory, appender, options);
  const heldBytes = (): number => sink.heldBytes();
  const isLines = format !== 'json' && options.isFormatAssumed !== true;
  try {
    for await (const chunk of raw ? input : await decoded(input, names, options.bound, isLines))
      await pace(sink.push(chunk), heldBytes);
  } catch (error) {
    if (signal?.aborted === true && error === signal.reason) return pace(sink.lines.stop(), heldBytes);
    throw error;
  }
  await pace(sink.end(), heldBytes);
  const { count } = sink.lines;
  if (ledger !== undefined && count + 1 < ledger.fromLine) {
    const noun = format === 'json' ? 'element' : 'line';
    warn(`the input ends at ${noun} ${count}, and all ${noun}s before ${noun} ${ledger.fromLine} are skipped`);
  }
}

/** Takes the decoded chunks of an input. */
interface Sink {
  readonly lines: LineAppender;
  heldBytes(): number;
  push(chunk: Buffer): Promise<void>;
  end(): Promise<void>;
}

function lineSink(memory: LineMemory, appender: BoundedAppender, options: LineInputOptions): Sink {
  const { format, raw, crlf, names, warn, ledger, table, isFormatAssumed = false } = options;
  const isNumbered = options.firstPublishingId !== undefined;
  const maxValueBytes = Math.min(options.maxLineBytes, options.maxRecordBytes);
  const maxLineBytes = format === 'lines' ? maxValueBytes : options.maxLineBytes;
  const isParsed = table !== undefined || parsesLines(options);
  const mayBeJson = !raw && table === undefined && (ledger?.fromLine ?? 1) === 1;
  const lastId: LastId = { id: undefined };
  const reader = lineReader(options, isParsed, lastId);
  const lines = new LineAppender(memory, appender, {
    maxLineBytes,
    measuredBytes: Math.min(options.maxLineBytes, Math.max(LARGE_BODY_BYTES, maxLineBytes)),
    trim: crlf && table === undefined,
    reader: reader && isParsed && table === undefined ? advising(reader, names) : reader,
    kernel: reader && KernelReader.of(options, lastId),
    ledger,
    table,
    gate: mayBeJson && isFormatAssumed ? new FormGate(names, isParsed) : undefined,
    // A client may split its lines into requests anywhere, so under a named format all lines are checked alike.
    check: raw || isParsed || isFormatAssumed ? undefined : (given) => gluedLines(given, names),
    jsonAdvice: mayBeJson ? generalAdvice(names) : undefined,
    jsonWatch: raw || isParsed ? undefined : new JsonLinesWatch(warn),
  });
  const crLines = raw
    ? undefined
    : new CrLines({ maxLineBytes: maxValueBytes, isParsed, isNumbered, isFormatAssumed, crlf, warn });
  return {
    lines,
    heldBytes: () => lines.pendingBytes + (crLines?.heldBytes ?? 0),
    async push(chunk) {
      for (const part of crLines?.push(chunk) ?? [chunk]) if (part.length > 0) await lines.push(part);
    },
    async end() {
      if (crLines !== undefined) await lines.push(crLines.end());
      await lines.end();
      if (crLines?.keepsReturns === true && lines.count === 1)
        warn("the input is kept as one line with CRs in it: if they end lines, convert it with tr '\\r' '\\n'");
    },
  };
}

/** Each element of JSON becomes a line, whose number is that of the element. */
function elementSink(memory: LineMemory, appender: BoundedAppender, options: LineInputOptions): Sink {
  const { jsonPath, names, ledger } = options;
  const maxLineBytes = Math.min(options.maxLineBytes, options.maxRecordBytes);
  const splitter = new JsonSplitter(jsonPath, maxLineBytes, names);
  const named = (text: string): string =>
    text.replace(/^line (\d+)/, (_, number: string) => splitter.placeOf(Number(number)).name);
  const warn: Warn = (warning) => options.warn(named(warning));
  const { csv: _csv, ...otherNames } = names;
  const read = lineReader({ ...options, names: otherNames, warn });
  const reader: LineReader | undefined =
    read &&
    ((bytes, line) => {
      try {
        return read(bytes, line);
      } catch (error) {
        if (!isMillraceError(error)) throw error;
        const advice = line === 1 && splitter.isSequence ? innerAdvice(bytes, names, false) : undefined;
        throw reworded(error, named(error.message), advice, { byte: splitter.placeOf(line).byte });
      }
    });
  const lines = new LineAppender(memory, appender, {
    maxLineBytes,
    reader,
    kernel: read && KernelReader.of(options),
    ledger,
  });
  let ofFirstValue: string | undefined;
  const take = async (parts: Iterable<Buffer>): Promise<void> => {
    for (const part of parts) {
      const isFirst = lines.count === 0 && part.length > 0 && splitter.isSequence && !parsesLines(options);
      if (isFirst) ofFirstValue = innerAdvice(part.subarray(0, part.indexOf('\n')), names, true);
      await lines.push(part);
    }
  };
  return {
    lines,
    heldBytes: () => splitter.heldBytes,
    push: (chunk) => take(splitter.push(chunk)),
    async end() {
      await take(splitter.end());
      const what = lines.count === 1 ? 'the input' : 'each value of the input';
      if (splitter.isSequence && ofFirstValue !== undefined) warn(`${what} is stored as one record: ${ofFirstValue}`);
    },
  };
}

/** The error for a first line that holds the records names the option that reads them. */
function advising(reader: LineReader, names: OptionNames): LineReader {
  return (bytes, line) => {
    try {
      return reader(bytes, line);
    } catch (error) {
      if (line > 1 || !isMillraceError(error)) throw error;
      const first = bytes[afterSpace(bytes, 0)];
      const isOtherForm = first === OPEN_BRACKET || (first === OPEN_BRACE && !isJson(bytes));
      const advice = isOtherForm ? generalAdvice(names) : innerAdvice(bytes, names, false);
      throw reworded(error, error.message, advice ?? sequenceAdvice(bytes, names));
    }
  };
}

function reworded(error: MillraceError, message: string, advice?: string, details: object = {}): MillraceError {
  const text = advice === undefined ? message : `${message}; ${advice}`;
  return new MillraceError(error.code, text, { details: { ...error.details, ...details } });
}
