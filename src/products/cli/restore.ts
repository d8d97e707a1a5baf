/** `millrace restore`: makes a store of a backup. */
import { type Command, Option } from 'commander';
import { systemClock } from '../../base/clock.ts';
import { parseDirectory } from '../command/addresses.ts';
import { coordinatorAt, objectsAt, objectsGiven, PLACES } from '../command/open-place.ts';
import { bytes, counted, time } from '../command/text.ts';
import { usageError } from '../command/usage.ts';
import { describeSpared, sparedBackupsOf } from '../../internal.ts';
import type { Time } from '../../units/place.ts';
import { parsePositive, parseTime } from './arguments.ts';
import { parseTarget, TARGET_HELP, targetOf } from './backup-target.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson } from './output.ts';
import { checkPlace, coordinatorOption, PLACE_EXAMPLE, SHARED_HELP } from './place.ts';
import { withProgress } from './progress.ts';
import { Subcommand } from './subcommand.ts';
import type { StoreOptions } from './store-access.ts';

interface RestoreCommandOptions extends StoreOptions {
  readonly backup?: number;
  readonly at?: Time;
  readonly sameStore?: true;
}

export function restoreCommand(): Command {
  return new Subcommand('restore')
    .summary('restore a store from a backup')
    .description(
      'Restores a backup, by default the latest, into a new or empty directory, and verifies every byte. The ' +
        'restored store gets a new id; --same-store keeps the id, to move a store whose original is never opened ' +
        'again. With --coordinator and --objects it makes a shared store, in a schema that holds none. ' +
        'If the restore is interrupted, run it again.',
    )
    .argument('<target>', TARGET_HELP, parseTarget)
    .argument('[dir]', 'directory of the new store; omit it with --coordinator', parseDirectory)
    .option('--backup <n>', 'number of the backup to restore', parsePositive)
    .addOption(
      new Option(
        '--at <time>',
        'restore the last backup, or point of a replica, up to this time: milliseconds, or a date with its zone',
      )
        .argParser(parseTime)
        .conflicts('backup'),
    )
    .option('--same-store', "keep the store's id, to move the store")
    .addOption(coordinatorOption())
    .addOption(new Option('--objects <place>', `location for the objects, if outside the store's directory: ${PLACES}`))
    .option('--json', 'print the report as a JSON object')
    .addHelpText('after', SHARED_HELP)
    .examples(
      'millrace restore /mnt/backups/data ./restored',
      'millrace restore s3://my-bucket/data/ ./data --same-store --backup 12',
      'millrace restore s3://my-bucket/replica/ ./before --at 2026-05-04T12:30:00Z',
      `millrace restore ./backups ${PLACE_EXAMPLE}`,
    )
    .action(restoreStore);
}

async function restoreStore(target: string, dir: string | undefined, options: RestoreCommandOptions): Promise<void> {
  const { coordinator } = options;
  if (dir === undefined && coordinator === undefined) throw usageError("missing required argument 'dir'");
  checkPlace(dir, options);
  const home =
    dir === undefined
      ? { coordinator: await coordinatorAt(coordinator ?? '', true), objects: await objectsAt(options.objects ?? '') }
      : { dir, ...(await objectsGiven(options.objects)) };
  const { restore } = await import('../../index.ts');
  const place = await targetOf(target);
  const { backup, sameStore, json } = options;
  const chosen = {
    sameStore: sameStore === true,
    ...(backup === undefined ? {} : { backup }),
    ...(options.at && { at: options.at.timestamp }),
  };
  if (chosen.at !== undefined && chosen.at > systemClock.now())
    note(`--at means ${time(chosen.at)}, which is in the future: check its time zone`, json === true);
  const report = await interruptible((signal) =>
    withProgress('restore', (progress) => restore(place, { ...home, ...chosen, signal, progress })),
  );
  const spared = backup === undefined ? await sparedBackupsOf(place).catch(() => []) : [];
  if (spared.length > 0) note(`${describeSpared(spared)}. Restore one of them with --backup`, json === true);
  if (json === true) return printJson(report);
  const { records, streams, objects, bytes: size, createdAt } = report;
  await print(
    `backup ${report.backup} of ${time(createdAt)}: ${counted(records, 'record')} of ${counted(streams, 'stream')} in ` +
      `${counted(objects, 'segment')} (${bytes(size)}) restored into ${dir ?? 'the shared store'}\n`,
  );
}
