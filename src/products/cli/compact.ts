/** `millrace compact`: does now what compaction would do in time. */
import { Command, Option } from 'commander';
import type { PlaceOptions } from '../command/open-place.ts';
import { bytes, counted } from '../command/text.ts';
import type { CompactSummary, Store } from '../../index.ts';
import { parseStreamName } from './arguments.ts';
import { type CompactionFlags, compactionOption, tuningOf } from './compaction-options.ts';
import { judgeDeletion, notingDeletions } from './deletion-note.ts';
import { examples } from './help.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson } from './output.ts';
import { openPlace, type Place, PLACE_EXAMPLE, placeOf, requireOwnerOption, withPlace } from './place.ts';
import { startProgress } from './progress.ts';

interface CompactOptions extends PlaceOptions, CompactionFlags {
  readonly stream?: string;
  readonly force?: true;
  readonly pause?: true;
  readonly resume?: true;
  readonly json?: true;
}

/** What is printed: the work, and the bytes that wait until no reader can need them. */
interface CompactResult extends CompactSummary {
  readonly deletingBytes: number;
}

const PROGRESS_INTERVAL = 200;

export function compactCommand(): Command {
  return withPlace(new Command('compact'))
    .summary('merge and clean up segments')
    .description(
      'Runs compaction until nothing is due: applies retention, merges small segments, and keeps the latest ' +
        'record of each key in streams compacted by key. Requires exclusive access to a store in a directory, ' +
        'except with --pause and --resume. Replaced segments are deleted on exit; on S3 or in a shared store, by ' +
        'a process that has the store open a minute later. --pause stops background compaction in all processes, ' +
        'current and future, until --resume. Each process notices within its `compaction.interval`, ten seconds by ' +
        'default. Running jobs and manual compactions are not paused. ' +
        'Ctrl-C lets running jobs finish and starts no more.',
    )
    .option('--stream <name>', 'only segments that hold this stream', parseStreamName)
    .option('--force', 'ignore age and ratio thresholds')
    .addOption(
      new Option('--pause', 'pause background compaction in all processes').conflicts(['resume', 'stream', 'force']),
    )
    .addOption(new Option('--resume', 'resume background compaction').conflicts(['stream', 'force']))
    .addOption(compactionOption().conflicts(['pause', 'resume']))
    .addOption(requireOwnerOption().conflicts(['pause', 'resume']))
    .option('--json', 'print the summary as a JSON object')
    .addHelpText(
      'after',
      examples(
        'millrace compact ./data',
        'millrace compact ./data --stream orders --force',
        `millrace compact ${PLACE_EXAMPLE} --pause`,
      ),
    )
    .action((dir: string | undefined, options: CompactOptions) => {
      const place = placeOf(dir, options);
      if (options.pause === true || options.resume === true) return pause(place, options);
      return notingDeletions(options.json === true, () => compact(place, options), true);
    });
}

/** Works beside the process that has the store open. */
async function pause(place: Place, { pause: paused = false, json }: { pause?: boolean; json?: true }): Promise<void> {
  const store = await openPlace(place, true);
  try {
    await store.setCompactionPaused(paused);
  } finally {
    await store.close();
  }
  if (json === true) await printJson({ paused });
  else await print(paused ? 'compaction is paused for all processes, until --resume\n' : 'compaction is resumed\n');
}

async function compact(place: Place, options: CompactOptions): Promise<void> {
  const { stream, force, json, requireOwner = false } = options;
  const store = await openPlace(place, false, { requireOwner, ...tuningOf(options) });
  if (options.compaction) note('the store remembers these options, for all streams and later commands', json === true);
  let result: CompactResult;
  try {
    const request = { force: force === true, ...(stream === undefined ? {} : { stream }) };
    const summary = await interruptible((signal) => withProgress(store, () => store.compact({ ...request, signal })));
    const { objects } = store.stats();
    result = { ...summary, deletingBytes: objects.deletingBytes };
  } finally {
    await store.close();
  }
  const { deletionError, ...done } = result;
  if (json === true) await printJson(done);
  else await print(describe(done));
  judgeDeletion('obsolete objects', deletionError, json === true);
}

async function withProgress<T>(store: Store, work: () => Promise<T>): Promise<T> {
  const progress = startProgress('compact', undefined);
  const update = async (): Promise<void> => {
    const { compaction } = store.stats();
    progress.update(compaction?.readBytes ?? 0, `read, ${bytes(compaction?.writtenBytes ?? 0)} written`);
  };
  const timer = setInterval(() => {
    // The store may close in between; the figures are an ornament.
    update().catch(() => undefined);
  }, PROGRESS_INTERVAL);
  try {
    return await work();
  } finally {
    clearInterval(timer);
    progress.end();
  }
}

function describe({
  jobs,
  inputs,
  outputs,
  readBytes,
  writtenBytes,
  recordsDropped,
  deletingBytes,
}: CompactResult): string {
  const waiting = deletingBytes === 0 ? '' : `, ${bytes(deletingBytes)} wait for deletion`;
  if (jobs === 0) return `nothing was due${waiting}\n`;
  const made = `${counted(inputs, 'segment')} (${bytes(readBytes)}) became ${outputs} (${bytes(writtenBytes)})`;
  return `${counted(jobs, 'job')}: ${made}, ${counted(recordsDropped, 'record')} dropped${waiting}\n`;
}
