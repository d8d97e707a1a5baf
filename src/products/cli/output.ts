/** Standard output: every write waits for the reader, and a reader that has gone ends the command quietly. */
import { isSystemError } from '../../base/system-error.ts';
import { flat } from '../../base/write-text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { printable } from '../../errors/quote.ts';

/** Whoever read the output has seen enough (`| head`): nothing is left to do, and nothing went wrong. */
export class BrokenPipe extends Error {
  override readonly name = 'BrokenPipe';
}

/** Without a listener the first failed write would end the process with a stack trace. Call once, before any output. */
export function watchOutput(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  // Node prints process warnings itself, and they may quote what a client or a service has sent.
  process.prependListener('warning', (warning) => {
    warning.message = printableLines(warning.message);
  });
}

/** Lines for people. Names and paths in them may hold characters that steer a terminal. */
export function print(text: string): Promise<void> {
  return printRaw(text.split('\n').map(printable).join('\n'));
}

/** Keeps tabs and line ends, and escapes whatever else could steer a terminal. */
export function printableLines(text: string): string {
  return text.replaceAll(/(?:[^\t\r\n]+|\r(?!\n))/g, printable);
}

/**
 * Records: a pipe or a file gets the exact bytes, and a terminal printable text. Resolves when the text was handed to
 * the reader; rejects with `BrokenPipe` when there is none any more.
 */
export function printRaw(text: string | Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(process.stdout.isTTY ? printableLines(Buffer.from(flat(text)).toString()) : text, (error) => {
      if (error === null || error === undefined) resolve();
      else reject(isGone(error) ? new BrokenPipe() : outputFailure(error));
    });
  });
}

/**
 * What the reader has yet to take of the write under way. Only the handle knows of a write that is partly done, and
 * Node's own socket timeouts ask it in the same way. A file has no handle, and is written at once.
 */
export function unwrittenBytes(): number {
  return (process.stdout as { _handle?: { writeQueueSize?: number } | null })._handle?.writeQueueSize ?? 0;
}

function outputFailure(cause: Error): MillraceError {
  const message = `standard output: ${cause.message}: the output is incomplete`;
  return new MillraceError('ERR_MILLRACE_WRITE_FAILED', message, { cause });
}

/** One JSON object on a line of its own. */
export function printJson(value: object): Promise<void> {
  return print(`${JSON.stringify(value)}\n`);
}

/** A remark beside the output, which stays what it would be without it. */
export function note(text: string, json: boolean): void {
  remark('note', text, json);
}

/** A remark that the command is about to do what was hardly meant. */
export function warn(text: string, json: boolean): void {
  remark('warning', text, json);
}

function remark(kind: 'note' | 'warning', text: string, json: boolean): void {
  // Only the frames of a stack trace get lines of their own.
  const lines = json ? [JSON.stringify({ [kind]: text })] : `millrace: ${kind}: ${text}`.split(/\n(?= {4}at )/);
  process.stderr.write(`${lines.map(printable).join('\n')}\n`);
}

function isGone(error: Error): boolean {
  return isSystemError(error, 'EPIPE', 'ECONNRESET', 'EOF', 'ERR_STREAM_DESTROYED');
}
