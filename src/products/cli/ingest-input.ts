/** The input side of `millrace ingest`: its options, and one input on the way to an appender. */
import type { BigIntStats } from 'node:fs';
import { checkFormat, formatOf, type FormatOptions, lineOptionsOf } from '../command/format-options.ts';
import { counted } from '../command/text.ts';
import type { BoundedAppender } from '../lines/bounded-appender.ts';
import type { Warn } from '../../text/input-forms.ts';
import { appendLines } from '../lines/line-input.ts';
import { parseLine, parseOffset, parsePath } from './arguments.ts';
import { IngestAccount } from './ingest-account.ts';
import { withFormatOptions } from './input-format.ts';
import { openInput } from './input-source.ts';
import { note } from './output.ts';
import { startProgress } from './progress.ts';
import { RejectsFile } from './rejects-file.ts';
import type { Subcommand } from './subcommand.ts';

export interface InputOptions extends FormatOptions {
  readonly expectedOffset?: number;
  readonly rejects?: string;
  readonly fromLine?: number;
  readonly json?: true;
  /** No flag: the input at hand. Default standard input. */
  readonly file?: string | undefined;
}

export function withInputOptions(command: Subcommand): Subcommand {
  return withFormatOptions(command)
    .option(
      '--expected-offset <offset>',
      'store the whole input atomically if its first record gets this offset; otherwise store nothing and exit ' +
        'with 3; an empty input only checks',
      parseOffset,
    )
    .option(
      '--rejects <file>',
      'append rejected lines to this file and go on; otherwise the first one ends the input',
      parsePath,
    )
    .option(
      '--from-line <number>',
      'skip the lines or JSON elements of the first input before this one, to resume where an error says',
      parseLine,
    )
    .hook('preAction', () => void checkFormat(command.opts<InputOptions>()));
}

/** Opens the file for rejects, which the caller closes. */
export function openAccount(
  options: InputOptions,
  inputs: readonly BigIntStats[],
  storeDirectory?: string,
): IngestAccount {
  const { csv, rejects, fromLine } = options;
  const file = rejects === undefined ? undefined : new RejectsFile(rejects, inputs, storeDirectory);
  return new IngestAccount(csv ? 'row' : formatOf(options) === 'json' ? 'element' : 'line', fromLine, file);
}

/** `maxAge` is the retention that the records will be under. */
export async function appendInput(
  appender: BoundedAppender,
  options: InputOptions,
  signal: AbortSignal,
  maxAge: number = Infinity,
  account?: IngestAccount,
): Promise<void> {
  const { expectedOffset, json, file } = options;
  const { memory, chunks, totalBytes, close, pipe } = openInput(file, signal, expectedOffset === undefined);
  let progress = startProgress('ingest', totalBytes);
  const state = expectedOffset === undefined ? 'durable' : 'read';
  const warn: Warn = (warning) => {
    // The note must not land in the line of the progress.
    progress.end();
    note(file === undefined ? warning : `${file}: ${warning}`, json === true);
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
    if (account !== undefined) account.hasPipeEnded = pipe?.readableEnded === true;
    // Of a line that the user cut off, nobody knows whether it was whole.
    signal.throwIfAborted();
  }
  try {
    const lineOptions = await lineOptionsOf(options, warn, (text, names) => account?.useHeader(text, names));
    await appendLines(watched(), memory, appender, { ...lineOptions, maxAge, ledger: account?.ledger, signal });
    await appender.finish();
  } finally {
    close?.();
    progress.end();
  }
}
