/** Commands that cannot work on a shared store say why, instead of calling `--coordinator` unknown. */
import { type Command, Option } from 'commander';
import { usageError } from '../command/usage.ts';

const BACKUP = "back up and restore a shared store with PostgreSQL's own tools and a copy of its objects";

const REASONS: Readonly<Record<string, string>> = {
  recover: 'a shared store has no write-ahead log, and needs no recovery',
  backup: BACKUP,
  backups: BACKUP,
  dump: 'it reads files; "millrace objects" describes the objects of a shared store',
  completion: 'it opens no store',
};

export function refuseUnshared(command: Command): Command {
  const reason = REASONS[command.name()];
  if (reason === undefined) return command;
  return command.addOption(new Option('--coordinator [url]').hideHelp()).on('option:coordinator', () => {
    throw usageError(`${command.name()} does not take --coordinator: ${reason}`);
  });
}
