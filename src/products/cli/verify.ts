/** `millrace verify`: every invariant and every byte. */
import { Command } from 'commander';
import type { PlaceOptions } from '../command/open-place.ts';
import { bytes, counted } from '../command/text.ts';
import { EXIT } from '../command/usage.ts';
import type { HeldRange, VerifyProblem, VerifyReport } from '../../index.ts';
import { examples } from './help.ts';
import { interruptible } from './interruption.ts';
import { print, printJson } from './output.ts';
import { openPlace, type Place, PLACE_EXAMPLE, placeOf, withPlace } from './place.ts';
import { withProgress } from './progress.ts';
import { forShell } from './shell-words.ts';
import { unflushedTotal } from './unflushed-note.ts';

/** Of a segment with many streams, so many are named; --json names all. */
const NAMED_MAX = 8;

interface Report extends VerifyReport {
  readonly unflushedRecords: number;
}

export function verifyCommand(): Command {
  return withPlace(new Command('verify'))
    .summary('check a store for corruption')
    .description(
      'Checks the manifest, every byte of every segment, and the write-ahead log. Changes nothing, and works ' +
        'while another process has the store open. Exit code 1 if anything is corrupt or cannot be checked.',
    )
    .option('--json', 'print the report as a JSON object')
    .addHelpText(
      'after',
      examples(
        'millrace verify ./data && echo intact',
        'millrace verify ./data --json | jq .problems',
        `millrace verify ${PLACE_EXAMPLE}`,
      ),
    )
    .action((dir: string | undefined, options: PlaceOptions & { readonly json?: true }) =>
      verify(placeOf(dir, options), options.json === true),
    );
}

async function verify(place: Place, json: boolean): Promise<void> {
  const report = await verifyPlace(place);
  const { problems, unflushedRecords, overdueBytes = 0 } = report;
  if (problems.length > 0) process.exitCode = EXIT.failed;
  if (json) {
    const { objects, bytes: size, chunks, records } = report;
    await printJson({
      intact: problems.length === 0,
      objects,
      bytes: size,
      chunks,
      records,
      unflushedRecords,
      overdueBytes,
      problems,
    });
    return;
  }
  for (const problem of problems) await print(problemLine(problem));
  if (overdueBytes > 0) {
    const advice = problems.length === 0 ? 'run' : 'trim past the corrupt records or restore them, then run';
    await print(`overdue: ${bytes(overdueBytes)} of segments past a deletion deadline; ${advice} millrace compact\n`);
  }
  await print(`${problems.length === 0 ? 'intact' : counted(problems.length, 'problem')}: ${summary(report)}\n`);
}

async function verifyPlace(place: Place): Promise<Report> {
  const store = await openPlace(place, true);
  try {
    const report = await interruptible((signal) =>
      withProgress('verify', (progress) => store.verify({ signal, progress })),
    );
    const { problems, unflushed } = await store.inspectLog();
    return { ...report, problems: [...report.problems, ...problems], unflushedRecords: unflushedTotal(unflushed) };
  } finally {
    await store.close();
  }
}

function summary(report: Report): string {
  const segments = `${counted(report.records, 'record')} in ${counted(report.objects, 'segment')}`;
  return `${segments} (${bytes(report.bytes)}), ${counted(report.unflushedRecords, 'record')} in the log only`;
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
