/** The input side of `millrace ingest`: its options, and standard input on the way to an appender. */
import { fstatSync } from 'node:fs';
import type { Readable } from 'node:stream';
import type { Command } from 'commander';
import { type LineMemory, lineMemory } from '../codec/line-memory.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { KIB, RECORD_BYTES_DEFAULT } from '../limits/limits.ts';
import type { BoundedAppender } from '../lines/bounded-appender.ts';
import { LineAppender } from '../lines/line-appender.ts';
import { lineReader } from '../lines/line-reader.ts';
import { fileInput } from './file-input.ts';
import { withoutByteOrderMark } from './input-text.ts';
import { note } from './output.ts';
import { startProgress } from './progress.ts';
import { counted } from './text.ts';

export interface InputOptions {
  readonly keyField?: string;
  readonly crlf?: true;
}

/** What one read of a pipe gives. */
const PIPE_BYTES: number = 64 * KIB;
const STDIN = 0;

export function withInputOptions(command: Command): Command {
  return command
    .option('--key-field <name>', 'parse lines as JSON objects and take the key from this top-level field')
    .option('--crlf', 'strip CRLF as well as LF line endings');
}

export async function appendInput(
  appender: BoundedAppender,
  { keyField, crlf }: InputOptions,
  signal: AbortSignal,
): Promise<void> {
  const { memory, chunks, totalBytes } = openInput(signal);
  const lines = new LineAppender(memory, appender, {
    maxLineBytes: RECORD_BYTES_DEFAULT,
    trim: crlf === true,
    reader: lineReader('lines', keyField),
  });
  const progress = startProgress('ingest', totalBytes);
  let doneBytes = 0;
  try {
    for await (const chunk of withoutByteOrderMark(chunks)) {
      await lines.push(chunk);
      doneBytes += chunk.length;
      progress.update(doneBytes, `${counted(appender.kept.records, 'record')} durable`);
    }
    // Of a line that the user cut off, nobody knows whether it was whole.
    if (!signal.aborted) await lines.end();
    await appender.finish();
  } finally {
    progress.end();
  }
}

interface Input {
  readonly memory: LineMemory;
  readonly chunks: AsyncIterable<Buffer>;
  /** Of a file. */
  readonly totalBytes: number | undefined;
}

/** A directory reads as an input that is empty. */
export function refuseDirectory(): void {
  if (!fstatSync(STDIN).isDirectory()) return;
  throw new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    'standard input is a directory (EISDIR): use a file or a pipe, as in `millrace ingest ./data access < ' +
      'access.log`',
  );
}

function openInput(signal: AbortSignal): Input {
  if (process.stdin.isTTY) note('reading lines from the terminal; Ctrl-D ends the input', false);
  const stat = fstatSync(STDIN);
  if (stat.isFile()) return { ...fileInput(STDIN, signal), totalBytes: stat.size };
  return { memory: lineMemory(1, PIPE_BYTES), chunks: chunksOf(process.stdin, signal), totalBytes: undefined };
}

/** Ends without an error when the user asks to stop. */
async function* chunksOf(input: Readable, signal: AbortSignal): AsyncGenerator<Buffer> {
  const stop = (): void => {
    input.destroy();
  };
  signal.addEventListener('abort', stop, { once: true });
  try {
    yield* input as AsyncIterable<Buffer>;
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    signal.removeEventListener('abort', stop);
    input.destroy();
  }
}
