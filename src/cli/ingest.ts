/** `millrace ingest`: lines on standard input become records. */
import { Command } from 'commander';
import { assert } from '../base/assert.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { BoundedAppender, type Kept } from '../lines/bounded-appender.ts';
import type { Store } from '../store/store.ts';
import type { Stream } from '../stream/stream.ts';
import { parseDirectory, parseStreamName } from './arguments.ts';
import { examples } from './help.ts';
import { appendInput, type InputOptions, refuseDirectory, withInputOptions } from './ingest-input.ts';
import { interruptible } from './interruption.ts';
import { openOrMake } from './open-existing.ts';
import { print, printJson } from './output.ts';
import { objectsGiven, objectsOption } from './place.ts';
import { type StreamSettings, streamOptionsOf, withStreamSettings } from './stream-settings.ts';
import { bytes, counted } from './text.ts';

interface IngestOptions extends StreamSettings, InputOptions {
  readonly json?: true;
  readonly objects?: string;
}

export function ingestCommand(): Command {
  const command = new Command('ingest')
    .summary('append the lines of standard input to a stream')
    .description(
      'Durably appends the lines of standard input to a stream, one record per line. Creates the store and the ' +
        'stream if they do not exist. Ctrl-C stops cleanly: lines already read are stored and counted.',
    )
    .argument('<dir>', 'directory of the store', parseDirectory)
    .argument('<stream>', 'name of the stream', parseStreamName);
  return withStreamSettings(withInputOptions(command))
    .addOption(objectsOption())
    .option('--json', 'print the summary as a JSON object')
    .addHelpText(
      'after',
      examples(
        'millrace ingest ./data access < access.log',
        'tail -F app.ndjson | millrace ingest ./data events --key-field userId',
        'zcat old/*.gz | millrace ingest ./data archive --json',
      ),
    )
    .action((dir: string, stream: string, options: IngestOptions) =>
      interruptible((signal) => ingest(dir, stream, options, signal)),
    );
}

async function ingest(dir: string, name: string, options: IngestOptions, signal: AbortSignal): Promise<void> {
  refuseDirectory();
  const store = await openOrMake({ dir, ...(await objectsGiven(options.objects)) });
  let result: { kept: Kept; next: number; failure: Error | undefined } | undefined;
  try {
    let stream = await streamOf(store, name, options, false);
    // A new one is made for the first line that is good.
    const appender = new BoundedAppender(async () => {
      stream ??= await streamOf(store, name, options, true);
      assert(stream !== undefined, 'the stream was made');
      return stream;
    });
    const failure = await attempt(() => appendInput(appender, options, signal));
    // Of an input without a line as well, unless it was refused or cut short.
    if (failure === undefined && !signal.aborted) stream ??= await streamOf(store, name, options, true);
    // Also after a failure: what is still on the way may become durable, and is counted then.
    await appender.settled();
    const info = await stream?.info();
    result = { kept: appender.kept, next: info?.durableOffset ?? 0, failure };
  } catch (error) {
    await store.close();
    throw error;
  }
  // What was acknowledged is kept even if the last flush fails, and a second run would append it again.
  const closeFailure = await attempt(() => store.close());
  const failure = result.failure ?? closeFailure ?? interruption(signal);
  await printSummary(name, result.kept, result.next, failure === undefined, options.json === true);
  if (failure !== undefined) throw failure;
}

/** The stream with its settings; unless `make`, `undefined` when there is none. */
async function streamOf(
  store: Store,
  name: string,
  settings: StreamSettings,
  make: boolean,
): Promise<Stream | undefined> {
  const known = await store.findStream(name);
  if (known === undefined && !make) return undefined;
  return store.stream(name, streamOptionsOf(settings, known?.config));
}

async function attempt(work: () => Promise<void>): Promise<Error | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

function interruption(signal: AbortSignal): MillraceError | undefined {
  if (!signal.aborted) return undefined;
  const message = `${String(signal.reason)} stopped the ingest before the input ended: the records counted are kept`;
  return new MillraceError('ERR_MILLRACE_ABORTED', message);
}

async function printSummary(name: string, kept: Kept, next: number, complete: boolean, json: boolean): Promise<void> {
  const { firstOffset = next, nextOffset = next, records } = kept;
  if (json) {
    await printJson({ stream: name, records, bytes: kept.bytes, firstOffset, nextOffset, complete });
    return;
  }
  const offsets = records === 0 ? `the next offset is ${next}` : `offsets ${firstOffset} to ${nextOffset - 1}`;
  await print(`${counted(records, 'record')} (${bytes(kept.bytes)}) kept in ${name}: ${offsets}\n`);
}
