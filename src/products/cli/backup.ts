/** `millrace backup`: a consistent copy of a store, incremental by segment. */
import type { Command } from 'commander';
import { parseDirectory } from '../command/addresses.ts';
import { open } from '../command/engine.ts';
import { openExisting } from '../command/open-existing.ts';
import { objectsGiven } from '../command/open-place.ts';
import { bytes, counted } from '../command/text.ts';
import type { ErrorCode } from '../../errors/codes.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { silence } from '../../errors/warnings.ts';
import type { BackupReport, OpenOptions, Store } from '../../index.ts';
import { describeSpared } from '../../internal.ts';
import { parsePositive } from './arguments.ts';
import { parseTarget, TARGET_HELP, targetOf } from './backup-target.ts';
import { noteRemaining } from './failure-notes.ts';
import { interruptible } from './interruption.ts';
import { print, printJson, warn } from './output.ts';
import { objectsOption } from './place.ts';
import { withProgress } from './progress.ts';
import { Subcommand } from './subcommand.ts';
import type { StoreOptions } from './store-access.ts';

interface BackupOptions extends StoreOptions {
  readonly keep?: number;
  readonly discard?: readonly number[];
}

export function backupCommand(): Command {
  return new Subcommand('backup')
    .summary('back up a store')
    .description(
      'Copies a store into a directory or a bucket. Backups are atomic, and after the first only new segments ' +
        'are copied. Needs only read access, and works beside a running writer. The backup holds a state that the ' +
        'store had, with the records in its write-ahead log, and fails if it cannot read them.',
    )
    .argument('<dir>', 'directory of the store', parseDirectory)
    .argument('<target>', `${TARGET_HELP}; one target per store`, parseTarget)
    .option('--keep <n>', 'keep the latest n backups and remove the others', parsePositive)
    .option('--discard <n,...>', 'remove these spared backups, which --keep leaves alone', parseNumbers)
    .addOption(objectsOption())
    .option('--json', 'print the report as a JSON object')
    .examples('millrace backup ./data /mnt/backups/data --keep 7', 'millrace backup ./data s3://my-bucket/data/')
    .action(backup);
}

function parseNumbers(text: string, earlier: readonly number[] = []): number[] {
  return [...earlier, ...text.split(',').map((part) => parsePositive(part))];
}

async function backup(dir: string, target: string, options: BackupOptions): Promise<void> {
  const { keep, discard = [], objects, json } = options;
  silence('MILLRACE_BACKUPS_SPARED');
  const store = await openEitherWay({ dir, ...(await objectsGiven(objects)) });
  let report: BackupReport;
  try {
    const place = await targetOf(target);
    report = await interruptible((signal) =>
      withProgress('backup', (progress) =>
        store.backup(place, { signal, progress, discard, ...(keep === undefined ? {} : { keep }) }),
      ),
    );
  } finally {
    await store.close();
  }
  const { deletionError, ...done } = report;
  if (json === true) await printJson(done);
  else await print(describe(done));
  if (report.sparedBackups !== undefined) warnOfSpared(report.sparedBackups, json === true);
  // The backup is complete, and that is what its exit code says.
  if (deletionError !== undefined) noteRemaining('older backups or their segments', deletionError, json === true);
}

function warnOfSpared(numbers: readonly number[], json: boolean): void {
  const advice = `Restore what you need of them by number, then remove them with --discard ${numbers.join(',')}`;
  warn(`${describeSpared(numbers)}. ${advice}`, json);
}

/**
 * Why a store is only read: another process writes to it, it is of another kind than those
 * with a log, or its disk is full or cannot be written, when a backup is needed most.
 */
const READ_ONLY_AFTER: ReadonlySet<ErrorCode> = new Set([
  'ERR_MILLRACE_LOCKED',
  'ERR_MILLRACE_UNSUPPORTED',
  'ERR_MILLRACE_DISK_FULL',
  'ERR_MILLRACE_DIRECTORY_UNUSABLE',
  'ERR_MILLRACE_WRITE_FAILED',
  // Also of WAL files that cannot be opened for writing. What cannot be read at all fails again.
  'ERR_MILLRACE_READ_FAILED',
]);

/** For writing, so that the log is flushed and later backups share its segments; beside another writer for reading. */
async function openEitherWay(where: OpenOptions & { readonly dir: string }): Promise<Store> {
  let store: Store | undefined;
  try {
    store = await openExisting({ ...where, compaction: false });
    // A disk may have room to open the store, and none for the flush that a backup starts with.
    await store.flush();
    return store;
  } catch (error) {
    await store?.close().catch(() => undefined);
    if (isMillraceError(error) && READ_ONLY_AFTER.has(error.code)) return open({ ...where, readOnly: true });
    throw error;
  }
}

function describe(report: BackupReport): string {
  const { copiedObjects, copiedBytes, objects, removedBackups, discardedBackups = [] } = report;
  const part = (count: number, what: string, how: string): string =>
    count === 0 ? '' : `, ${counted(count, what)} ${how}`;
  const removed =
    part(removedBackups - discardedBackups.length, 'older backup', 'removed') +
    part(discardedBackups.length, 'spared backup', 'discarded');
  return (
    `backup ${report.backup}: ${counted(report.records, 'record')} of ${counted(report.streams, 'stream')} in ` +
    `${counted(objects, 'segment')} (${bytes(report.bytes)}), ${copiedObjects} new (${bytes(copiedBytes)})${removed}\n`
  );
}
