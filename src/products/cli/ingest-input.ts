/** The input side of `millrace ingest`: its options, and standard input on the way to an appender. */
import { type BigIntStats, fstatSync } from 'node:fs';
import type { Readable } from 'node:stream';
import type { Command } from 'commander';
import { type LineMemory, lineMemory } from '../../codec/line-memory.ts';
import { checkFormat, type FormatOptions, lineOptionsOf } from '../command/format-options.ts';
import { counted } from '../command/text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { KIB } from '../../limits/limits.ts';
import type { BoundedAppender } from '../lines/bounded-appender.ts';
import type { Warn } from '../lines/input-forms.ts';
import { appendLines } from '../lines/line-input.ts';
import { parseOffset } from './arguments.ts';
import { fileInput } from './file-input.ts';
import { IngestAccount } from './ingest-account.ts';
import { parseLine, withFormatOptions } from './input-format.ts';
import { note } from './output.ts';
import { startProgress } from './progress.ts';
import { RejectsFile } from './rejects-file.ts';

export interface InputOptions extends FormatOptions {
  readonly expectedOffset?: number;
  readonly rejects?: string;
  readonly fromLine?: number;
  readonly json?: true;
}

/** What one read of a pipe gives. */
const PIPE_BYTES: number = 64 * KIB;
const STDIN = 0;

export function withInputOptions(command: Command): Command {
  return withFormatOptions(command)
    .option(
      '--expected-offset <offset>',
      'store the whole input atomically if its first record gets this offset; otherwise store nothing and exit ' +
        'with 3; an empty input only checks; settings apply after the append',
      parseOffset,
    )
    .option('--rejects <file>', 'append rejected lines to this file and go on; otherwise the first one ends the input')
    .option('--from-line <number>', 'skip the lines before this one, to resume where an error says', parseLine)
    .hook('preAction', () => void checkFormat(command.opts<InputOptions>()));
}

/** Opens the file for rejects, which the caller closes. */
export function openAccount({ csv, rejects, fromLine }: InputOptions, storeDirectory?: string): IngestAccount {
  const file = rejects === undefined ? undefined : new RejectsFile(rejects, statOfInput(), storeDirectory);
  return new IngestAccount(csv ? 'row' : 'line', fromLine, file);
}

/** `maxAge` is the retention that the records will be under. */
export async function appendInput(
  appender: BoundedAppender,
  options: InputOptions,
  signal: AbortSignal,
  maxAge: number = Infinity,
  account?: IngestAccount,
): Promise<void> {
  const { expectedOffset, json } = options;
  const { memory, chunks, totalBytes } = openInput(signal);
  let progress = startProgress('ingest', totalBytes);
  const state = expectedOffset === undefined ? 'durable' : 'read';
  const warn: Warn = (warning) => {
    // The note must not land in the line of the progress.
    progress.end();
    note(warning, json === true);
    progress = startProgress('ingest', totalBytes);
  };
  if (account !== undefined) account.onReason = warn;
  async function* watched(): AsyncGenerator<Buffer> {
    let doneBytes = 0;
    for await (const chunk of chunks) {
      if (doneBytes === 0 && totalBytes === undefined) account?.rejects?.refuseAsSource(chunk);
      yield chunk;
      doneBytes += chunk.length;
      progress.update(doneBytes, `${counted(appender.kept.records, 'record')} ${state}`);
    }
    // Of a line that the user cut off, nobody knows whether it was whole.
    signal.throwIfAborted();
  }
  try {
    const lineOptions = await lineOptionsOf(options, warn, (text, names) => account?.useHeader(text, names));
    await appendLines(watched(), memory, appender, { ...lineOptions, maxAge, ledger: account?.ledger }).catch(
      (error: unknown) => {
        if (!signal.aborted || error !== signal.reason) throw error;
      },
    );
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

/** After a plain `fstat` of a pipe, Node's module loader finds that result in its buffer and stops following links. */
function statOfInput(): BigIntStats {
  return fstatSync(STDIN, { bigint: true });
}

/** A directory reads as an input that is empty. `example` is a command line that does better. */
export function refuseDirectory(example: string): void {
  if (!statOfInput().isDirectory()) return;
  throw new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    `standard input is a directory (EISDIR): use a file or a pipe, as in \`${example}\``,
  );
}

function openInput(signal: AbortSignal): Input {
  if (process.stdin.isTTY) note('reading lines from the terminal; Ctrl-D ends the input', false);
  const stat = statOfInput();
  if (stat.isFile()) return { ...fileInput(STDIN, signal), totalBytes: Number(stat.size) };
  return { memory: lineMemory(1, PIPE_BYTES), chunks: chunksOf(process.stdin, signal), totalBytes: undefined };
}

/** Ends without an error when the user asks to stop. */
async function* chunksOf(input: Readable, signal: AbortSignal): AsyncGenerator<Buffer> {
  const stop = (): void => {
    input.destroy();
  };
  signal.addEventListener('abort', stop, { once: true });
  if (signal.aborted) stop();
  try {
    yield* input as AsyncIterable<Buffer>;
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    signal.removeEventListener('abort', stop);
    input.destroy();
  }
}
