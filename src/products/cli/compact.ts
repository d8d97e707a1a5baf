/** `millrace compact`: does now what compaction would do in time. */
import { type Command, Option } from 'commander';
import { bytes, counted } from '../command/text.ts';
import type { CompactSummary, Store } from '../../index.ts';
import { parseStreamName } from './arguments.ts';
import { type CompactionFlags, compactionOption, tuningOf } from './compaction-options.ts';
import { judgeDeletion, notingDeletions } from './failure-notes.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson } from './output.ts';
import { openPlace, PLACE_EXAMPLE, requireOwnerOption, withPlace } from './place.ts';
import { startProgress } from './progress.ts';
import { Subcommand } from './subcommand.ts';
import type { StoreOptions } from './store-access.ts';

interface CompactOptions extends StoreOptions, CompactionFlags {
  readonly stream?: string;
  readonly force?: true;
  readonly pause?: true;
  readonly resume?: true;
}

/** What is printed: the work, and the bytes that wait until no reader can need them. */
interface CompactResult extends CompactSummary {
  readonly deletingBytes: number;
}

const PROGRESS_INTERVAL = 200;

export function compactCommand(): Command {
  return withPlace(new Subcommand('compact'))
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
    .examples(
      'millrace compact ./data',
      'millrace compact ./data --stream orders --force',
      `millrace compact ${PLACE_EXAMPLE} --pause`,
    )
    .action((dir: string | undefined, options: CompactOptions) => {
      if (options.pause === true || options.resume === true) return pause(dir, options);
      return notingDeletions(options.json === true, () => compact(dir, options), true);
    });
}

/** Works beside the process that has the store open. */
async function pause(dir: string | undefined, options: CompactOptions): Promise<void> {
  const { pause: paused = false, json } = options;
  await using store = await openPlace(dir, options, true);
  await store.setCompactionPaused(paused);
  if (json === true) await printJson({ paused });
  else await print(paused ? 'compaction is paused for all processes, until --resume\n' : 'compaction is resumed\n');
}

async function compact(dir: string | undefined, options: CompactOptions): Promise<void> {
  const { stream, force, json, requireOwner = false } = options;
  const store = await openPlace(dir, options, false, { requireOwner, ...tuningOf(options) });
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
  using _timer = setInterval(() => {
    try {
      const { compaction } = store.stats();
      progress.update(compaction?.readBytes ?? 0, `read, ${bytes(compaction?.writtenBytes ?? 0)} written`);
    } catch {
      // The store may close in between; the figures are an ornament.
    }
  }, PROGRESS_INTERVAL);
  return await work().finally(() => progress.end());
}

function describe(result: CompactResult): string {
  const { jobs, inputs, outputs, readBytes, writtenBytes, recordsDropped, deletingBytes } = result;
  const waiting = deletingBytes === 0 ? '' : `, ${bytes(deletingBytes)} wait for deletion`;
  if (jobs === 0) return `nothing was due${waiting}\n`;
  const made = `${counted(inputs, 'segment')} (${bytes(readBytes)}) became ${outputs} (${bytes(writtenBytes)})`;
  return `${counted(jobs, 'job')}: ${made}, ${counted(recordsDropped, 'record')} dropped${waiting}\n`;
}
