/** `millrace ingest`: lines of standard input or of files become records. */
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { required } from '../../base/assert.ts';
import { bytes, counted, pairs } from '../command/text.ts';
import { usageError } from '../command/usage.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { StreamConfig, StreamOptions } from '../../index.ts';
import { type AppendTarget, BoundedAppender, type Kept } from '../lines/bounded-appender.ts';
import { RecordCollector } from '../lines/record-collector.ts';
import { parsePath, parseStreamName } from './arguments.ts';
import type { IngestAccount, Stored } from './ingest-account.ts';
import { appendInput, type InputOptions, openAccount, withInputOptions } from './ingest-input.ts';
import { LineRoute, withRoutingOptions } from './ingest-routing.ts';
import { checkInput, LAST_LINES_SECONDS } from './input-source.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson, warn } from './output.ts';
import { RenewingTarget } from './renewing-target.ts';
import { existingStream, type StoreAccess, type StoreOptions, type StreamAccess } from './store-access.ts';
import {
  accessIfExists,
  accessStore,
  directoryOf,
  inlineOption,
  storeCommand,
  type StoreLocation,
} from './store-command.ts';
import {
  checkSettings,
  describeConfig,
  streamOptionsOf,
  type StreamSettings,
  withStreamSettings,
} from './stream-settings.ts';

type IngestOptions = StreamSettings & InputOptions & StoreOptions;

/** The name of the stream, or the prefix that stands in its place, and the files. */
type Operands = [string, readonly string[]];

/** The stream of the command. */
interface Destination {
  readonly name: string;
  /** `undefined` if it does not exist yet. */
  readonly known: StreamAccess | undefined;
  /** Creates the store and the stream where they are missing, so it waits until there is something to store. */
  open(options: StreamOptions): Promise<StreamAccess>;
}

interface Outcome {
  /** The settings in force; `undefined` if there is no stream. */
  readonly config: StreamConfig | undefined;
  readonly kept: Kept;
  /** Where the stream ends, if nothing was kept; `undefined` if there is no stream. */
  readonly next: number | undefined;
  readonly failure: Error | undefined;
  readonly rest: Stored['rest'];
}

interface Result extends Outcome {
  readonly rejected: number;
  readonly columns: readonly string[];
  readonly account: IngestAccount;
}

export function ingestCommand(): Command {
  const command = storeCommand('ingest')
    .summary('append the lines of standard input or of files to a stream')
    .description(
      'Durably appends standard input or files to a stream, one record for each line, CSV row or JSON element. ' +
        'Creates the store and the stream if they do not exist. Limits and --cleanup apply only to a new stream; ' +
        '"millrace configure" changes them. Ctrl-C stops cleanly: a pipe gets ' +
        `${LAST_LINES_SECONDS} seconds to end, and all whole lines read by then are stored and counted. With a URL, ` +
        'the records of other writers may lie between them, and a lost connection ends the command.',
    )
    .argument('<stream>', 'name of the stream; omit it with --stream-field', parseStreamName)
    .argument('[files...]', 'files to read in this order; - or none is standard input', collectPath);
  return withStreamSettings(withRoutingOptions(withInputOptions(command)))
    .addOption(inlineOption())
    .option('--json', 'print the summary as a JSON object')
    .examples(
      'millrace ingest ./data access < access.log',
      'tail -F app.ndjson | millrace ingest http://127.0.0.1:6455 events --key-field userId',
      'millrace ingest ./data readings --timestamp-field meta.time --timestamp-unit s < readings.ndjson',
      'millrace ingest ./data weather --csv --timestamp-field date --rejects bad.csv < weather.csv',
      'millrace ingest ./data trail --json-path Records --timestamp-field eventTime trail.json.gz',
      'millrace ingest ./data --prefix logs. --stream-field tenant --odd-stream odd-logs --max-age 30d app.ndjson',
      'millrace ingest ./data archive old/*.gz --json',
      'millrace read ./data events --json | millrace ingest ./copy events --format records',
      'millrace ingest ./data order-17 --expected-offset 3 --header source=import < events.ndjson',
    )
    .action((store: StoreLocation, ...operands: unknown[]) => {
      const options = command.opts<IngestOptions>();
      const [stream, given] = (options.prefix === undefined ? operands : [options.prefix, ...operands]) as Operands;
      if (given.indexOf('-') < given.lastIndexOf('-')) throw usageError('standard input must be named only once');
      const files = (given.length === 0 ? ['-'] : given).map((file) => (file === '-' ? undefined : file));
      return interruptible((signal) => ingest(store, stream, files, options, signal));
    });
}

function collectPath(text: string, earlier: string[] = []): string[] {
  earlier.push(parsePath(text));
  return earlier;
}

/** Each input is decoded by itself, with its own CSV header. The first failure ends the command. */
async function ingest(
  location: StoreLocation,
  name: string,
  files: readonly (string | undefined)[],
  { fromLine = 1, ...options }: IngestOptions,
  signal: AbortSignal,
): Promise<void> {
  const { expectedOffset } = options;
  if (expectedOffset !== undefined && files.length > 1) throw usageError('--expected-offset takes only one input');
  await checkSettings(options);
  const inputs = files.map(checkInput);
  const route = options.streamField === undefined ? undefined : new LineRoute(options);
  if (route === undefined && files[0] !== undefined && name.includes('.') && !files.includes(name) && existsSync(name))
    warn(`${name} is taken as the name of the stream, and is not read`, options.json === true);
  let store: StoreAccess | undefined;
  const create = async (): Promise<StoreAccess> => (store ??= await accessStore(location, 'create', options));
  const open = async (settings: StreamOptions): Promise<StreamAccess> => (await create()).stream(name, settings);
  const find = async (): Promise<StreamAccess | undefined> => {
    // An offset above 0 cannot be that of a new stream, so a mistyped name creates nothing.
    if (expectedOffset) return existingStream((store = await accessStore(location, 'write', options)), name, signal);
    return (store ??= await accessIfExists(location, options))?.findStream(name, signal);
  };
  const results: Result[] = [];
  const thrown = await attempt(async () => {
    for (const file of files) {
      const given = { ...options, file, fromLine: results.length === 0 ? fromLine : 1 };
      const account = openAccount(given, inputs, directoryOf(location));
      const result = await accounted(account, given, async () => {
        if (route !== undefined) {
          store ??= await accessIfExists(location, options);
          return appendRouted(route, create, account, given, signal);
        }
        const destination = { name, known: await find(), open };
        if (expectedOffset === undefined) return appendTo(destination, account, given, signal);
        return appendAt(destination, account, { ...given, expectedOffset }, signal);
      });
      results.push(result);
      if (result.failure !== undefined || signal.aborted) return;
    }
  });
  // What was acknowledged is kept even if the last flush fails, and a second run would append it again.
  const closeFailure = await attempt(async () => store?.[Symbol.asyncDispose]());
  const last = results.at(-1);
  if (last === undefined) throw required(closeFailure ?? thrown, 'an input has a result or an error');
  const stopped = expectedOffset === undefined ? interruption(signal, last.account.hasPipeEnded) : undefined;
  const failure = last.failure ?? thrown ?? closeFailure ?? stopped;
  await printSummary(name, { ...results.reduce(sumOf), failure }, options, route);
  if (failure === undefined) return;
  const explained = last.account.explained(failure, { records: last.kept.records, rest: last.rest });
  throw namingFile(explained, files[results.length - 1], results.length - 1);
}

/** Stores one input, and closes its file of rejects. */
async function accounted(
  account: IngestAccount,
  { json }: IngestOptions,
  store: () => Promise<Outcome>,
): Promise<Result> {
  const outcome = await store().catch(async (error: unknown) => {
    await account.rejects?.close(Infinity);
    throw error;
  });
  const { rejected, rejectedBytes } = account.rejectsOf({ records: outcome.kept.records, rest: outcome.rest });
  const rejectsFailure = await attempt(async () => account.rejects?.close(rejectedBytes));
  if (rejectsFailure !== undefined && outcome.failure !== undefined) note(rejectsFailure.message, json === true);
  return { ...outcome, failure: outcome.failure ?? rejectsFailure, rejected, columns: account.columns, account };
}

function sumOf(earlier: Result, later: Result): Result {
  const [first, second] = [earlier.kept, later.kept];
  const kept = {
    records: first.records + second.records,
    bytes: first.bytes + second.bytes,
    firstOffset: first.firstOffset ?? second.firstOffset,
    nextOffset: second.nextOffset ?? first.nextOffset,
  };
  const columns = [...new Set([...earlier.columns, ...(second.records > 0 ? later.columns : [])])];
  return { ...later, kept, columns, rejected: earlier.rejected + later.rejected };
}

/** `done`: how many inputs came before it. */
function namingFile(failure: Error, input: string | undefined, done: number): Error {
  if (!isMillraceError(failure) || (input === undefined && done === 0)) return failure;
  const advice = done === 0 ? '' : `; all inputs before ${input ?? '-'} are stored, so leave them out`;
  const details = { ...failure.details, input: input ?? '-' };
  return new MillraceError(failure.code, `${details.input}: ${failure.message}${advice}`, { details, cause: failure });
}

async function appendTo(
  destination: Destination,
  account: IngestAccount,
  options: IngestOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  const { name, known } = destination;
  const before = await known?.info();
  let stream: StreamAccess | undefined;
  const failed = new AbortController();
  let expired: Kept | undefined;
  const renew = async ({ config }: StreamAccess): Promise<AppendTarget> => {
    stream = await destination.open(config);
    expired = appender.kept;
    note(`${name} was deleted: created it again, so its offsets start at 0`, options.json === true);
    return stream;
  };
  const open = async (): Promise<AppendTarget> => {
    const first = (stream ??= await configured(destination, options));
    const mayEnd = first.config.retention.deleteWhenEmpty === true;
    const target = watched(mayEnd ? new RenewingTarget(first, () => renew(first)) : first, failed);
    return { ...target, inputBytes: first.inputBytes };
  };
  // The store and the stream are made for the first line that is good.
  const appender = new BoundedAppender(() => abortingOnFailure(failed, open));
  const maxAge = maxAgeOf(options, known);
  const failure = await attempt(() =>
    appendInput(appender, options, AbortSignal.any([signal, failed.signal]), maxAge, account),
  );
  // Of an input without a line as well, unless it was refused or cut short.
  if (failure === undefined && !signal.aborted && stream === undefined) stream = await configured(destination, options);
  // Also after a failure: what is still on the way may become durable, and is counted then.
  await appender.settled();
  // That of an append is about earlier lines than one of the input, and may leave their outcome unknown.
  const appendFailure = await attempt(() => appender.finish());
  const kept = keptOf(appender.kept, stream?.kept, expired);
  // The summary must not depend on a server that may be gone by now.
  const info = failure === undefined && kept.records === 0 ? await (stream ?? known)?.info() : before;
  const rest = appendFailure === undefined || isRefusal(appendFailure) ? 'absent' : 'unknown';
  const config = (stream ?? known)?.config;
  return { config, kept, next: info?.durableOffset ?? (stream && 0), failure: appendFailure ?? failure, rest };
}

/** `kept` counts the lines that were handed to the store, and `route` the records that they became. */
async function appendRouted(
  route: LineRoute,
  create: () => Promise<StoreAccess>,
  account: IngestAccount,
  options: IngestOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  const failed = new AbortController();
  let target: ReturnType<LineRoute['targetIn']> | undefined;
  const open = async (): Promise<AppendTarget> => watched((target = route.targetIn(await create())), failed);
  const appender = new BoundedAppender(() => abortingOnFailure(failed, open));
  const failure = await attempt(async () => {
    await appendInput(appender, options, AbortSignal.any([signal, failed.signal]), maxAgeOf(options), account);
    if (!signal.aborted) await create();
  });
  await appender.settled();
  const appendFailure = await attempt(() => appender.finish());
  const kept = target?.kept ?? appender.kept;
  const rest = appendFailure === undefined || isRefusal(appendFailure) ? 'absent' : 'unknown';
  return { config: undefined, kept, next: undefined, failure: appendFailure ?? failure, rest };
}

async function configured(destination: Destination, settings: StreamSettings): Promise<StreamAccess> {
  return (hasSettings(settings) ? undefined : destination.known) ?? destination.open(streamOptionsOf(settings));
}

function limitsOf({ compression: _compression, metadata: _metadata, ...limits }: StreamSettings): StreamSettings {
  return limits;
}

function hasSettings(settings: StreamSettings): boolean {
  return Object.keys(streamOptionsOf(settings)).length > 0;
}

/** A server also counts parts of batches, but not what went to the `expired` predecessors of its stream. */
function keptOf(batches: Kept, served: Kept | undefined, expired: Kept | undefined): Kept {
  if (expired === undefined) return served ?? batches;
  if (served === undefined || served.records === 0) return { ...batches, firstOffset: 0 };
  return { ...served, records: expired.records + served.records, bytes: expired.bytes + served.bytes };
}

/** All of the input or nothing. Compression and metadata come last, so that the loser of a race changes nothing. */
async function appendAt(
  destination: Destination,
  account: IngestAccount,
  options: IngestOptions & { readonly expectedOffset: number },
  signal: AbortSignal,
): Promise<Outcome> {
  const { expectedOffset } = options;
  const { known } = destination;
  const before = await known?.info();
  const collector = new RecordCollector();
  const input = new BoundedAppender(collector);
  let { kept } = input;
  let rest: Stored['rest'] = 'void';
  let next = before?.durableOffset;
  let stream = known;
  const failure = await attempt(async () => {
    await appendInput(input, options, signal, maxAgeOf(options, known), account);
    const interrupted = interruption(signal);
    if (interrupted !== undefined) throw interrupted;
    stream = await configured(destination, limitsOf(options));
    rest = 'unknown';
    await stream.appendAt(collector.records, expectedOffset);
    rest = 'absent';
    next = expectedOffset + input.kept.records;
    kept = { ...input.kept, firstOffset: expectedOffset, nextOffset: next };
    if (hasSettings(options)) stream = await configured(destination, options);
  });
  if (isMillraceError(failure, 'ERR_MILLRACE_OFFSET_CONFLICT')) next = failure.details.actual;
  return { config: stream?.config, kept, next, failure, rest: isRefusal(failure) ? 'void' : rest };
}

/** Whether an append that failed so has certainly stored no more than was counted. */
function isRefusal(failure: Error | undefined): boolean {
  const codes = ['ERR_MILLRACE_RECORD_TOO_LARGE', 'ERR_MILLRACE_BATCH_TOO_LARGE', 'ERR_MILLRACE_OFFSET_CONFLICT'];
  return isMillraceError(failure) && codes.includes(failure.code);
}

/** The one that the records will be under. */
function maxAgeOf(settings: StreamSettings, known?: StreamAccess): number {
  const maxAge = known === undefined ? settings.maxAge : known.config.retention.maxAge;
  return typeof maxAge === 'number' ? maxAge : Infinity;
}

/** A quiet input, as of `tail -F`, must not hide a failure until its next line. */
function watched(stream: AppendTarget, failed: AbortController): AppendTarget {
  return { appendOrThrow: (records, splits) => abortingOnFailure(failed, () => stream.appendOrThrow(records, splits)) };
}

function abortingOnFailure<T>(failed: AbortController, work: () => Promise<T>): Promise<T> {
  const result = work();
  result.catch(() => failed.abort());
  return result;
}

async function attempt(work: () => Promise<void>): Promise<Error | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

/** A pipe that has ended may still be incomplete, because the signal also reaches a writer such as `cat`. */
function interruption(signal: AbortSignal, hasPipeEnded: boolean = false): MillraceError | undefined {
  if (!signal.aborted) return undefined;
  const what = hasPipeEnded
    ? 'may have stopped the writer of the input early: all whole lines that it wrote are kept'
    : 'stopped the ingest before the input ended: the records counted are kept';
  return new MillraceError('ERR_MILLRACE_ABORTED', `${String(signal.reason)} ${what}`);
}

async function printSummary(
  name: string,
  { kept, next, failure, rejected, columns, account, ...result }: Result,
  { json, csv, rejects, ...settings }: IngestOptions,
  route: LineRoute | undefined,
): Promise<void> {
  // They may differ from those that were given.
  const config = hasSettings(limitsOf(settings)) ? result.config : undefined;
  const { firstOffset = next ?? 0, nextOffset = next ?? 0 } = kept;
  const { records } = route ?? kept;
  if (json) {
    const counts = { records, ...(rejects === undefined ? {} : { rejected }), bytes: kept.bytes };
    const complete = failure === undefined;
    if (route)
      return printJson({ prefix: name, ...(csv && { columns }), ...counts, oddRecords: route.oddRecords, complete });
    return printJson({ stream: name, ...(csv && { columns }), ...counts, firstOffset, nextOffset, complete, config });
  }
  const offsets = records === 0 ? `the next offset is ${next}` : `offsets ${firstOffset} to ${nextOffset - 1}`;
  const place = route?.place ?? (records === 0 && next === undefined ? '' : ` in ${name}: ${offsets}`);
  const aside =
    rejects === undefined ? '' : `; ${counted(rejected, `rejected ${account.noun}`)} set aside in ${rejects}`;
  await print(`${counted(records, 'record')} (${bytes(kept.bytes)}) kept${place}${aside}\n`);
  if (columns.length > 0) await print(`${counted(columns.length, 'column')}: ${quote(columns.join(', '))}\n`);
  if (config !== undefined) await print(pairs(describeConfig(config)));
}
