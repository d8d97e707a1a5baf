/** `millrace backups`: what backups a target holds, and whether they are intact. */
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { bytes, table, time } from '../command/text.ts';
import { usageError } from '../command/usage.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { describeSpared } from '../../internal.ts';
import { parsePositive } from './arguments.ts';
import { isBucket, parseTarget, TARGET_HELP, targetOf } from './backup-target.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson } from './output.ts';
import { withProgress } from './progress.ts';
import { Subcommand } from './subcommand.ts';
import { printVerified } from './verify.ts';

interface BackupsOptions {
  readonly verify?: true;
  readonly backup?: number;
  readonly json?: true;
}

const HEADING = ['backup', 'made', 'streams', 'records', 'segments', 'bytes', 'store'] as const;

export function backupsCommand(): Command {
  return new Subcommand('backups')
    .summary('list or verify the backups in a target')
    .description(
      'Lists the complete backups in a target. With --verify, checks every byte of one, by default the latest.',
    )
    .argument('<target>', TARGET_HELP, parseTarget)
    .option('--verify', 'verify a backup; exit code 1 if it is corrupt')
    .option('--backup <n>', 'number of the backup to verify', parsePositive)
    .option('--json', 'print a JSON object')
    .examples('millrace backups /mnt/backups/data', 'millrace backups /mnt/backups/data --verify && echo intact')
    .action((target: string, options: BackupsOptions) => {
      if (options.verify === true) return verify(target, options);
      if (options.backup !== undefined) throw usageError('--backup requires --verify');
      return list(target, options.json === true);
    });
}

async function list(target: string, json: boolean): Promise<void> {
  const { backups } = await import('../../index.ts');
  const found = await backups(await targetOf(target));
  if (found.length === 0 && !isBucket(target) && !existsSync(target)) throw noSuchDirectory(target);
  if (json) return printJson({ target, backups: found });
  const rows = found.map(({ backup, createdAt, streams, records, objects, bytes: size, storeId }) => [
    backup,
    time(createdAt),
    streams,
    records,
    objects,
    bytes(size),
    storeId.slice(0, 8),
  ]);
  await print(rows.length === 0 ? `no backups in ${target}\n` : table(HEADING, rows));
  const spared = found.filter((each) => each.spared).map(({ backup }) => backup);
  if (spared.length > 0) note(describeSpared(spared), false);
}

/** A target that was mistyped must not pass for one that is still empty. */
function noSuchDirectory(target: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_BACKUP_NOT_FOUND', `${target}: no such directory`);
}

async function verify(target: string, { backup, json }: BackupsOptions): Promise<void> {
  const { verifyBackup } = await import('../../index.ts');
  const place = await targetOf(target);
  const report = await interruptible((signal) =>
    withProgress('verify', (progress) =>
      verifyBackup(place, { signal, progress, ...(backup === undefined ? {} : { backup }) }),
    ),
  );
  await printVerified(report, json === true);
}
