/** The one path from the bytes of an input to records, for the command line and for HTTP. */
import type { LineMemory } from '../../codec/line-memory.ts';
import { LARGE_BODY_BYTES } from '../../limits/limits.ts';
import type { BoundedAppender } from './bounded-appender.ts';
import { CrLines } from './cr-lines.ts';
import { type Chunks, decoded } from './input-decoder.ts';
import { FormWatch } from '../../text/input-forms.ts';
import { JsonLinesWatch } from './json-doubts.ts';
import { LineAppender, type LineOptions } from './line-appender.ts';
import { KernelReader } from '../../text/kernel-reader.ts';
import { type LastId, lineReader, parsesLines, type ReaderOptions } from '../../text/line-reader.ts';
import { recordMeter } from './record-meter.ts';

export interface LineInputOptions extends ReaderOptions, Pick<LineOptions, 'ledger' | 'table'> {
  /** Decode nothing, and end lines at LF only. */
  readonly raw: boolean;
  /** Of `\r\n` at the end of a line neither is part of it. */
  readonly crlf: boolean;
  readonly maxLineBytes: number;
  /** Limits what gzip expands to. */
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
  const { format, raw, crlf, names, warn, pace, ledger, table } = options;
  // Each line gets a publishing id, so CR ends lines only in text that could not be stored otherwise.
  const isNumbered = options.firstPublishingId !== undefined;
  const maxValueBytes = Math.min(options.maxLineBytes, options.maxRecordBytes);
  const maxLineBytes = format === 'lines' ? maxValueBytes : options.maxLineBytes;
  const isParsed = table !== undefined || parsesLines(options);
  const watch = raw || format === 'records' || table !== undefined ? undefined : new FormWatch(names, warn);
  const lastId: LastId = { id: undefined };
  const reader = lineReader(options, isParsed, lastId);
  const lines = new LineAppender(memory, appender, {
    maxLineBytes,
    measuredBytes: Math.min(options.maxLineBytes, Math.max(LARGE_BODY_BYTES, maxLineBytes)),
    // A ledger may skip such a line, or set it aside whole.
    meter: format === 'records' && ledger === undefined ? recordMeter(options.maxRecordBytes) : undefined,
    trim: crlf && table === undefined,
    reader,
    kernel: reader && KernelReader.of(options, lastId),
    ledger,
    table,
    watch,
    jsonWatch: raw || isParsed ? undefined : new JsonLinesWatch(warn),
  });
  const crLines = raw ? undefined : new CrLines({ maxLineBytes: maxValueBytes, isParsed, isNumbered, crlf, warn });
  const heldBytes = (): number => lines.pendingBytes + (crLines?.heldBytes ?? 0);
  const push = async (chunk: Buffer): Promise<void> => {
    for (const part of crLines?.push(chunk) ?? [chunk]) if (part.length > 0) await lines.push(part);
  };
  const end = async (): Promise<void> => {
    if (crLines !== undefined) await lines.push(crLines.end());
    await lines.end();
    if (ledger !== undefined && lines.count + 1 < ledger.fromLine) {
      warn(`the input ends at line ${lines.count}, and all lines before line ${ledger.fromLine} are skipped`);
    }
    watch?.end(crLines?.keepsReturns);
  };
  for await (const chunk of raw ? input : await decoded(input, names, options.bound))
    await pace(push(chunk), heldBytes);
  await pace(end(), heldBytes);
}
