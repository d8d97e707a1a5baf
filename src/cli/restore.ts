/** `millrace restore`: makes a store of a backup. */
import { Command, Option } from 'commander';
import { describeSpared } from '../backup/retention.ts';
import { parseDirectory, parsePositive } from './arguments.ts';
import { parseTarget, TARGET_HELP, targetOf } from './backup-target.ts';
import { examples } from './help.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson } from './output.ts';
import { objectsGiven, PLACES } from './place.ts';
import { withProgress } from './progress.ts';
import { bytes, counted, time } from './text.ts';

interface RestoreCommandOptions {
  readonly backup?: number;
  readonly sameStore?: true;
  readonly objects?: string;
  readonly json?: true;
}

export function restoreCommand(): Command {
  return new Command('restore')
    .summary('restore a store from a backup')
    .description(
      'Restores a backup, by default the latest, into a new or empty directory, and verifies every byte. The ' +
        'restored store gets a new id; --same-store keeps the id, to move a store whose original is never opened ' +
        'again. If the restore is interrupted, run it again.',
    )
    .argument('<target>', TARGET_HELP, parseTarget)
    .argument('<dir>', 'directory of the new store', parseDirectory)
    .option('--backup <n>', 'number of the backup to restore', parsePositive)
    .option('--same-store', "keep the store's id, to move the store")
    .addOption(new Option('--objects <place>', `location for the objects, if outside the store's directory: ${PLACES}`))
    .option('--json', 'print the report as a JSON object')
    .addHelpText(
      'after',
      examples(
        'millrace restore /mnt/backups/data ./restored',
        'millrace restore s3://my-bucket/data/ ./data --same-store --backup 12',
      ),
    )
    .action((target: string, dir: string, options: RestoreCommandOptions) => restoreStore(target, dir, options));
}

async function restoreStore(target: string, dir: string, options: RestoreCommandOptions): Promise<void> {
  const { restore } = await import('../store/backup/restore.ts');
  const { backups } = await import('../store/backup/backup.ts');
  const place = await targetOf(target);
  const { backup, sameStore, json } = options;
  const chosen = {
    sameStore: sameStore === true,
    ...(await objectsGiven(options.objects)),
    ...(backup === undefined ? {} : { backup }),
  };
  const report = await interruptible((signal) =>
    withProgress('restore', (progress) => restore(place, { dir, ...chosen, signal, progress })),
  );
  // Another backup that is corrupt must not fail a restore.
  const listed = backup === undefined ? await backups(place).catch(() => []) : [];
  const spared = listed.filter((each) => each.spared).map((each) => each.backup);
  if (spared.length > 0) note(`${describeSpared(spared)}. Restore one of them with --backup`, json === true);
  if (json === true) {
    await printJson(report);
    return;
  }
  const { records, streams, objects, bytes: size, createdAt } = report;
  await print(
    `backup ${report.backup} of ${time(createdAt)}: ${counted(records, 'record')} of ${counted(streams, 'stream')} in ` +
      `${counted(objects, 'segment')} (${bytes(size)}) restored into ${dir}\n`,
  );
}
