/** How a command ends: one line on standard error, and an exit code that scripts can rely on. */
import { CommanderError } from 'commander';
import { EXIT } from '../command/usage.ts';
import { asAccessDenied } from '../../errors/access-denied.ts';
import type { ErrorCode, ErrorKind } from '../../errors/codes.ts';
import { type ErrorDetails, isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { asOutOfMemory } from '../../errors/out-of-memory.ts';
import { printable } from '../../errors/quote.ts';
import { BrokenPipe, printableLines } from './output.ts';
import { forShell } from './shell-words.ts';

/** The parser quotes a misplaced argument or a mistyped `--option=value`, and a database's URL may hold a password. */
const QUOTED_DATABASE = /\b((?:postgres|postgresql|socket):\/+)(?:[^@]*@)?\S*(?=['"])/gi;

/** An error as `--json` prints it. */
interface Failure {
  readonly code: ErrorCode | 'INTERNAL';
  readonly kind: ErrorKind | 'bug';
  readonly retryable: boolean;
  readonly message: string;
  readonly details: ErrorDetails;
  readonly exit: number;
}

/** Errors of the system that say that the path is no directory one can work in. */
const UNUSABLE: ReadonlySet<unknown> = new Set(['ENOTDIR', 'EACCES', 'EPERM', 'ELOOP', 'ENAMETOOLONG']);

/**
 * Prints what went wrong, if anything did, and returns the exit code. `command` is the one whose help says how it is
 * used.
 */
export function reportFailure(error: unknown, json: boolean, command?: string): number {
  // The command has failed, and then the closing of its store has too. That failure may have lost more.
  if (error instanceof SuppressedError) return reportFailure(error.error, json, command);
  if (error instanceof BrokenPipe) return EXIT.ok;
  // The help or the version was printed: because it was asked for, or because nothing was.
  if (error instanceof CommanderError && error.exitCode === 0) return EXIT.ok;
  if (error instanceof CommanderError && error.code === 'commander.help') return EXIT.usage;
  const failure = describe(asOutOfMemory(error) ?? asAccessDenied(error) ?? error, command);
  process.stderr.write(json ? asJson(failure) : `millrace: ${failure.code}: ${failure.message}\n`);
  if (failure.kind === 'bug' && error instanceof Error) process.stderr.write(printableLines(`${error.stack ?? ''}\n`));
  return failure.exit;
}

function describe(error: unknown, command: string | undefined): Failure {
  if (error instanceof CommanderError) {
    const help = ['millrace', ...(command === undefined ? [] : [command]), '--help'].join(' ');
    const text = error.code === 'millrace.usage' ? error.message : error.message.replace(QUOTED_DATABASE, '$1...');
    const message = `${usageMessage(text)} (see ${help})`;
    return plain(new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message), EXIT.usage);
  }
  if (isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT')) return plain(error, EXIT.conflict, command);
  if (isMillraceError(error)) return plain(error, EXIT.failed, command);
  const message = error instanceof Error ? error.message : String(error);
  if (error instanceof Error && 'syscall' in error) {
    const unusable = UNUSABLE.has((error as NodeJS.ErrnoException).code);
    const code = unusable ? 'ERR_MILLRACE_DIRECTORY_UNUSABLE' : 'ERR_MILLRACE_READ_FAILED';
    return plain(new MillraceError(code, message), EXIT.failed);
  }
  const bug = `${message}: this is a bug, please report it`;
  return { code: 'INTERNAL', kind: 'bug', retryable: false, message: oneLine(bug), details: {}, exit: EXIT.failed };
}

function usageMessage(message: string): string {
  return oneLine(message)
    .replace(/^error: /, '')
    .replace(/^(too many arguments.*? but got \d+): .*/, '$1') // They may hold a password.
    .replace(/^command-argument value '(.*)' is invalid for argument '(\w+)'\./, "argument <$2> cannot be '$1'.")
    .replace(/\.$/, '');
}

function plain({ code, kind, retryable, message, details }: MillraceError, exit: number, command?: string): Failure {
  return { code, kind, retryable, message: oneLine(forShell(message, command)), details, exit };
}

function asJson({ code, kind, retryable, message, details }: Failure): string {
  return `${printable(JSON.stringify({ error: { code, kind, retryable, message, details } }))}\n`;
}

function oneLine(text: string): string {
  return printable(text.replace(/\s*\n\s*/g, ' ').trim());
}
