/** Standard input or a named file, as chunks. */
import {
  accessSync,
  type BigIntStats,
  closeSync,
  constants,
  createReadStream,
  fstatSync,
  openSync,
  statSync,
} from 'node:fs';
import { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { onAbort } from '../../base/abort-listeners.ts';
import { messageOf } from '../../base/any-error.ts';
import type { LineMemory } from '../../codec/line-memory.ts';
import { usageError } from '../command/usage.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { fileInput, inputMemory } from './file-input.ts';
import { note } from './output.ts';

/** Ctrl-C also reaches the program that writes to the pipe, which may print more as it shuts down. */
export const LAST_LINES_SECONDS = 5;
const STDIN = 0;

interface Input {
  readonly memory: LineMemory;
  readonly chunks: AsyncIterable<Buffer>;
  /** Of a file. */
  readonly totalBytes?: number;
  readonly close?: () => void;
  readonly pipe?: Readable;
}

/** After a plain `fstat` of a pipe, Node's module loader finds that result in its buffer and stops following links. */
function statOfInput(descriptor: number = STDIN): BigIntStats {
  return fstatSync(descriptor, { bigint: true });
}

/** A directory reads as an input that is empty. `example` is a command line that does better. */
export function refuseDirectory(example: string): void {
  if (!statOfInput().isDirectory()) return;
  throw new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    `standard input is a directory (EISDIR): use a file or a pipe, as in \`${example}\``,
  );
}

/** Throws if the input cannot be read, so that a mistyped name stores nothing of the other files. */
export function checkInput(file: string | undefined): BigIntStats {
  if (file === undefined) {
    refuseDirectory('millrace ingest ./data access < access.log');
    return statOfInput();
  }
  try {
    accessSync(file, constants.R_OK);
  } catch (error) {
    throw usageError(`cannot read the input: ${messageOf(error)}`);
  }
  const stat = statSync(file, { bigint: true });
  if (stat.isDirectory()) throw usageError(`the input ${file} is a directory: name the files in it`);
  return stat;
}

/** `mayLinger`: after Ctrl-C, a pipe is read for a little longer. */
export function openInput(file: string | undefined, signal: AbortSignal, mayLinger: boolean): Input {
  const fd = file === undefined ? STDIN : openFile(file);
  const stat = statOfInput(fd);
  const close = (): void => (file === undefined ? undefined : closeSync(fd));
  if (stat.isFile()) return { ...fileInput(fd, signal), totalBytes: Number(stat.size), close };
  const named = (): Readable => (stat.isFIFO() ? new Socket({ fd, writable: false }) : createReadStream('', { fd }));
  const isTerminal = file === undefined && process.stdin.isTTY;
  if (isTerminal) note('reading lines from the terminal; Ctrl-D ends the input', false);
  const pipe = file === undefined ? process.stdin : named();
  return { memory: inputMemory(), chunks: chunksOf(pipe, signal, mayLinger && !isTerminal), pipe };
}

/** A blocking call would wait for the writer of a named pipe, and no signal could end that. */
function openFile(file: string): number {
  try {
    return openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (cause) {
    throw new MillraceError('ERR_MILLRACE_READ_FAILED', `cannot read the input: ${messageOf(cause)}`, { cause });
  }
}

/** Ends without an error when the user asks to stop. */
async function* chunksOf(input: Readable, signal: AbortSignal, mayLinger: boolean): AsyncGenerator<Buffer> {
  const stop = (): void => {
    if (!mayLinger || signal.reason !== 'SIGINT') return void input.destroy();
    if (process.stderr.isTTY) note(`waiting up to ${LAST_LINES_SECONDS} s for the input to end`, false);
    setTimeout(() => input.destroy(), LAST_LINES_SECONDS * 1_000).unref();
  };
  const forget = onAbort(signal, stop);
  if (signal.aborted) stop();
  try {
    yield* input as AsyncIterable<Buffer>;
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    forget();
    input.destroy();
  }
}
