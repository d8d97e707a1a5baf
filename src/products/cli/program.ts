/** All commands under one name. */
import { Command } from 'commander';
import { limitGarbage } from '../../base/garbage-limit.ts';
import { PACKAGE_VERSION } from '../../base/package-version.ts';
import { silence } from '../../errors/warnings.ts';
import { memoryPlan } from '../../limits/memory-budget.ts';
import { notingDeletions } from './failure-notes.ts';
import { withCommonOptions } from './common-options.ts';

const DETAILS = `
Exit codes: 0 success, 1 failure or corruption found, 2 usage error,
3 a stream is not at the expected offset, and nothing was stored,
4 a load test missed a threshold.
Errors are one line on standard error, "millrace: CODE: message", or a JSON
object with --json.

MILLRACE_MEMORY, such as 128MiB, sets a memory budget. In a container, or on a
machine of up to 2 GiB, the default is half of its memory.

ingest, batch, configure, trim, delete, recover, compact, gc, take-over, load,
serve, feeds with --prefix or --delete, and offsets with --set or --delete
require exclusive access to the store, and wait for it with --lock-timeout;
compact --pause and --resume, gc --dry-run and serve --read-only do not. The
other commands work while another process has the store open, and after a crash.
They see every acknowledged record, also those only in the write-ahead log.

ingest, batch, read, tail, export, ls, info, offsets, feeds, configure, trim,
delete and load also take the URL of a server in place of the directory, with
the token in MILLRACE_TOKEN. They then work beside the writer, and see every
durable record at once.

Those commands, serve, verify, compact, gc, objects and take-over also work
on a store that processes share through PostgreSQL: replace the directory with
--coordinator and --objects.

Examples:
  seq 1000000 | millrace ingest ./data numbers
  millrace read ./data numbers --from 42 --limit 3
  millrace read ./data orders --from next --follow --json | jq .value
  millrace offsets http://127.0.0.1:6455 orders --set billing=41
  millrace verify ./data && echo intact`;

/** In the order of the help. Each is loaded when it is needed. */
const COMMANDS: Readonly<Record<string, (program: Command) => Promise<Command>>> = {
  ingest: async () => (await import('./ingest.ts')).ingestCommand(),
  batch: async () => (await import('./batch.ts')).batchCommand(),
  read: async () => (await import('./read.ts')).readCommand(),
  tail: async () => (await import('./tail.ts')).tailCommand(),
  export: async () => (await import('./export.ts')).exportCommand(),
  ls: async () => (await import('./ls.ts')).lsCommand(),
  info: async () => (await import('./info.ts')).infoCommand(),
  offsets: async () => (await import('./offsets.ts')).offsetsCommand(),
  feeds: async () => (await import('./feeds.ts')).feedsCommand(),
  configure: async () => (await import('./configure.ts')).configureCommand(),
  trim: async () => (await import('./trim.ts')).trimCommand(),
  delete: async () => (await import('./delete.ts')).deleteCommand(),
  verify: async () => (await import('./verify.ts')).verifyCommand(),
  recover: async () => (await import('./recover.ts')).recoverCommand(),
  compact: async () => (await import('./compact.ts')).compactCommand(),
  gc: async () => (await import('./gc.ts')).gcCommand(),
  objects: async () => (await import('./objects.ts')).objectsCommand(),
  backup: async () => (await import('./backup.ts')).backupCommand(),
  backups: async () => (await import('./backups.ts')).backupsCommand(),
  restore: async () => (await import('./restore.ts')).restoreCommand(),
  'take-over': async () => (await import('./take-over.ts')).takeOverCommand(),
  dump: async () => (await import('./dump.ts')).dumpCommand(),
  load: async () => (await import('./load.ts')).loadCommand(),
  completion: async (program) => (await import('./completion.ts')).completionCommand(() => program.commands),
  serve: async () => (await import('./serve.ts')).serveCommand(),
};

/** With the commands of these names. */
async function buildProgram(names: readonly string[]): Promise<Command> {
  const program = new Command('millrace')
    .description('Durable append-only streams in a directory: write, read and inspect them.')
    .version(PACKAGE_VERSION, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'print help')
    .helpCommand('help [command]', 'print help for a command')
    // Errors are printed in one place, in one form.
    .configureOutput({ outputError: () => undefined })
    .exitOverride()
    // A command owns its process, so the budget applies to this thread too. A malformed one fails every command.
    .hook('preAction', () => void limitGarbage(2 * memoryPlan().garbageBytes))

    .addHelpText('after', DETAILS);
  for (const name of names) {
    const command = await COMMANDS[name]?.(program);
    if (command !== undefined) program.addCommand(withCommonOptions(command.copyInheritedSettings(program)));
  }
  return program;
}

/** The command that the arguments name, if there is one of that name. */
export function commandOf(args: readonly string[]): string | undefined {
  const name = nameIn(args);
  return name !== undefined && Object.hasOwn(COMMANDS, name) ? name : undefined;
}

function nameIn([first, second]: readonly string[]): string | undefined {
  return first === 'help' ? second : first;
}

/** Those that have to be loaded. */
function commandsFor(named: string | undefined, isCommand: boolean): readonly string[] {
  if (named === '-V' || named === '--version') return [];
  // A completion script has all of them in it, and a typo is answered with the nearest one.
  return isCommand && named !== undefined && named !== 'completion' ? [named] : Object.keys(COMMANDS);
}

/**
 * Runs the command that the arguments name. Help is for commands there are: asked about others, it would hide the typo.
 */
export async function run(args: readonly string[]): Promise<void> {
  const named = nameIn(args);
  const isCommand = commandOf(args) !== undefined;
  const program = await buildProgram(commandsFor(named, isCommand));
  const isKnown = isCommand || named === 'help';
  // Alone, so that it is answered with the nearest one.
  const isTypo = named !== undefined && !named.startsWith('-') && !isKnown;
  const parse = (): Promise<unknown> => program.parseAsync(isTypo ? [named] : args, { from: 'user' });
  // These name the line or the record themselves.
  if (named === 'ingest' || named === 'batch') silence('MILLRACE_EXPIRED_TIMESTAMP');
  // `compact` judges failed deletions itself.
  await (named === 'compact' ? parse() : notingDeletions(args.includes('--json'), parse));
}
