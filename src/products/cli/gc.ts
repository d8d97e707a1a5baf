/** `millrace gc`: deletes objects that the store does not know. */
import type { Command } from 'commander';
import { bytes, counted, time } from '../command/text.ts';
import type { OrphanOptions, OrphanReport } from '../../index.ts';
import { parseDuration } from './arguments.ts';
import { judgeDeletion } from './failure-notes.ts';
import { note, print, printJson } from './output.ts';
import { openPlace, PLACE_EXAMPLE, requireOwnerOption, withPlace } from './place.ts';
import { forShell } from './shell-words.ts';
import { Subcommand } from './subcommand.ts';
import type { StoreOptions } from './store-access.ts';

interface GcOptions extends StoreOptions {
  readonly dryRun?: true;
  readonly minAge?: number;
}

export function gcCommand(): Command {
  return withPlace(new Subcommand('gc'))
    .summary('find and delete orphaned objects')
    .description(
      "Lists all objects and deletes the orphans, which the store's metadata does not reference. A process that " +
        'was suspended for hours can leave some. Keeps objects newer than --min-age and those of other stores. ' +
        'After metadata is restored from a backup, everything written since looks orphaned: check with --dry-run ' +
        'first. Objects replaced by compaction are deleted without this command. Requires exclusive access to a ' +
        'store in a directory, except with --dry-run.',
    )
    .option('--dry-run', 'list orphans without deleting them')
    .option('--min-age <duration>', 'minimum age of an orphan (default: 1d, at least 1h)', parseDuration)
    .addOption(requireOwnerOption())
    .option('--json', 'print the report as a JSON object')
    .examples('millrace gc ./data --dry-run', `millrace gc ${PLACE_EXAMPLE}`)
    .action(collect);
}

async function collect(dir: string | undefined, options: GcOptions): Promise<void> {
  const dryRun = options.dryRun === true;
  await using store = await openPlace(dir, options, dryRun, { requireOwner: options.requireOwner === true });
  const { minAge } = options;
  const request: OrphanOptions = { dryRun, ...(minAge === undefined ? {} : { minAge }) };
  const { deletionError, ...report } = await store.removeOrphans(request);
  if (options.json === true) await printJson({ dryRun, ...report });
  else await print(describe(report, dryRun));
  // That the store is not the owner has a note of its own.
  if (report.unfinishedSkipped !== undefined && store.stats().ownership?.isOwner !== false) {
    note(`unfinished uploads were skipped: ${report.unfinishedSkipped}`, options.json === true);
  }
  judgeDeletion('orphans', deletionError, options.json === true);
}

function describe(report: OrphanReport, dryRun: boolean): string {
  const { orphans, orphanBytes, deleted, young, foreign, unfinished, objects, listed } = report;
  const lines = listed.map(({ key, bytes: size, modifiedAt }) => `${key}  ${bytes(size)}  ${time(modifiedAt)}`);
  if (orphans > listed.length) lines.push(`and ${counted(orphans - listed.length, 'more orphan')}`);
  lines.push(...foreign.map((key) => `${forShell(key)}  not of this store, kept`));
  const done = dryRun ? 'nothing deleted' : `${deleted} deleted`;
  const kept = young === 0 ? '' : `, ${young} too young to tell`;
  const parts = unfinished === 0 ? '' : `, ${counted(unfinished, 'unfinished write')}${dryRun ? '' : ' removed'}`;
  const found = `${counted(orphans, 'orphan')} (${bytes(orphanBytes)}) among ${counted(objects, 'object')}`;
  return `${[...lines, `${found}: ${done}${kept}${parts}`].join('\n')}\n`;
}
