/** `millrace verify`: every invariant and every byte. */
import type { Command } from 'commander';
import { bytes, counted } from '../command/text.ts';
import { EXIT } from '../command/usage.ts';
import type { HeldRange, VerifyProblem, VerifyReport } from '../../index.ts';
import { missingObjectOf } from '../../internal.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson } from './output.ts';
import { openPlace, PLACE_EXAMPLE, withPlace } from './place.ts';
import { withProgress } from './progress.ts';
import { forShell } from './shell-words.ts';
import { type StoreOptions, unflushedTotal } from './store-access.ts';
import { Subcommand } from './subcommand.ts';

/** Of a segment with many streams, so many are named; --json names all. */
const NAMED_MAX = 8;

export function verifyCommand(): Command {
  return withPlace(new Subcommand('verify'))
    .summary('check a store for corruption')
    .description(
      'Checks the manifest, every byte of every segment, and the write-ahead log. Changes nothing, and works ' +
        'while another process has the store open. Exit code 1 if anything is corrupt or cannot be checked.',
    )
    .option('--json', 'print the report as a JSON object')
    .examples(
      'millrace verify ./data && echo intact',
      'millrace verify ./data --json | jq .problems',
      `millrace verify ${PLACE_EXAMPLE}`,
    )
    .action(verify);
}

async function verify(dir: string | undefined, options: StoreOptions): Promise<void> {
  await using store = await openPlace(dir, options, true);
  const report = await interruptible((signal) =>
    withProgress('verify', (progress) => store.verify({ signal, progress })),
  );
  const log = await store.inspectLog();
  const more = { unflushedRecords: unflushedTotal(log.unflushed), overdueBytes: report.overdueBytes ?? 0 };
  await printVerified({ ...report, problems: [...report.problems, ...log.problems] }, options.json === true, more);
  const isCorrupt = report.problems.length > 0 && report.problems.every(({ unchecked }) => !unchecked);
  if (!options.json && isCorrupt && (await missingObjectOf(store)) !== undefined) {
    note('the oldest segments are missing: if they are stored elsewhere, set --objects to their location', false);
  }
}

/** Sets the exit code too. A backup has no `more`. */
export async function printVerified(
  { objects, bytes: size, chunks, records, problems }: VerifyReport,
  json: boolean,
  more?: { readonly unflushedRecords: number; readonly overdueBytes: number },
): Promise<void> {
  const intact = problems.length === 0;
  if (!intact) process.exitCode = EXIT.failed;
  if (json) return printJson({ intact, objects, bytes: size, chunks, records, ...more, problems });
  for (const problem of problems) await print(problemLine(problem));
  if (more !== undefined && more.overdueBytes > 0) {
    const advice = `${intact ? '' : 'trim past the corrupt records or restore them, then '}run millrace compact`;
    await print(`overdue: ${bytes(more.overdueBytes)} of segments past a deletion deadline; ${advice}\n`);
  }
  const stored = `${counted(records, 'record')} in ${counted(objects, 'segment')} (${bytes(size)})`;
  const logged = more === undefined ? '' : `, ${counted(more.unflushedRecords, 'record')} in the log only`;
  const verdict = intact ? 'intact' : counted(problems.length, 'problem');
  await print(`${verdict}: ${stored}${logged}; this counts removed records that still take space\n`);
}

export function problemLine(found: VerifyProblem): string {
  return `${found.unchecked ? 'unchecked' : 'damaged'}: ${found.where}: ${forShell(found.problem)}${held(found)}\n`;
}

function held({ held: ranges = [] }: VerifyProblem): string {
  if (ranges.length === 0) return '';
  const named = ranges.slice(0, NAMED_MAX).map(nameOf);
  const rest = ranges.length > NAMED_MAX ? [counted(ranges.length - NAMED_MAX, 'more range')] : [];
  return `; it held ${[...named, ...rest].join(', ')}`;
}

/** A run without records holds what consumers and publishers have stored. */
function nameOf({ stream, firstOffset, nextOffset }: HeldRange): string {
  if (firstOffset === nextOffset) return `consumers of ${stream}`;
  return `${stream} ${firstOffset} to ${nextOffset - 1}`;
}
