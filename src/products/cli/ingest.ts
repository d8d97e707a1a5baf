/** `millrace ingest`: lines of standard input or of files become records. */
import { existsSync, statSync } from 'node:fs';
import type { Command } from 'commander';
import { required } from '../../base/assert.ts';
import { bytes, counted } from '../command/text.ts';
import { usageError } from '../command/usage.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import { type AppendTarget, BoundedAppender, type Kept } from '../lines/bounded-appender.ts';
import { RecordCollector } from '../lines/record-collector.ts';
import { parsePath, parseStreamName } from './arguments.ts';
import type { IngestAccount, Stored } from './ingest-account.ts';
import { appendInput, type InputOptions, openAccount, withInputOptions } from './ingest-input.ts';
import { checkInput, LAST_LINES_SECONDS } from './input-source.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson, warn } from './output.ts';
import { RenewingTarget } from './renewing-target.ts';
import { existingStream, type StoreAccess, type StoreOptions, type StreamAccess } from './store-access.ts';
import { accessStore, directoryOf, inlineOption, storeCommand, type StoreLocation } from './store-command.ts';
import {
  applySettings,
  checkSettings,
  streamOptionsOf,
  type StreamSettings,
  withStreamSettings,
} from './stream-settings.ts';

interface IngestOptions extends StreamSettings, InputOptions, StoreOptions {
  /** No flag: no input is named, and the stream has the name of a file. */
  readonly isNamedAsFile?: boolean;
}

interface Outcome {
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
        'Creates the store and the stream if they do not exist. A setting that makes an existing stream keep less ' +
        'needs --yes. Ctrl-C stops cleanly: a pipe gets ' +
        `${LAST_LINES_SECONDS} seconds to end, and all whole lines read by then are stored and counted. With a URL, ` +
        'the records of other writers may lie between them, and a lost connection ends the command.',
    )
    .argument('<stream>', 'name of the stream', parseStreamName)
    .argument('[files...]', 'files to read in this order; - or none is standard input', collectPath);
  return withStreamSettings(withInputOptions(command))
    .addOption(inlineOption())
    .option('--json', 'print the summary as a JSON object')
    .examples(
      'millrace ingest ./data access < access.log',
      'tail -F app.ndjson | millrace ingest http://127.0.0.1:6455 events --key-field userId',
      'millrace ingest ./data readings --timestamp-field meta.time --timestamp-unit s < readings.ndjson',
      'millrace ingest ./data weather --csv --timestamp-field date --rejects bad.csv < weather.csv',
      'millrace ingest ./data trail --json-path Records --timestamp-field eventTime trail.json.gz',
      'millrace ingest ./data archive old/*.gz --json',
      'millrace read ./data events --json | millrace ingest ./copy events --format records',
      'millrace ingest ./data order-17 --expected-offset 3 --header source=import < events.ndjson',
    )
    .action((store: StoreLocation, stream: string, given: readonly string[], options: IngestOptions) => {
      if (given.indexOf('-') < given.lastIndexOf('-')) throw usageError('standard input must be named only once');
      const files = (given.length === 0 ? ['-'] : given).map((file) => (file === '-' ? undefined : file));
      const isNamedAsFile = given.length === 0 && existsSync(stream) && statSync(stream).isFile();
      return interruptible((signal) => ingest(store, stream, files, { ...options, isNamedAsFile }, signal));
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
  const inputs = files.map(checkInput);
  if (files[0] !== undefined && name.includes('.') && !files.includes(name) && existsSync(name))
    warn(`${name} is taken as the name of the stream, and is not read`, options.json === true);
  let store: StoreAccess | undefined;
  const results: Result[] = [];
  const thrown = await attempt(async () => {
    for (const file of files) {
      const given = { ...options, file, fromLine: results.length === 0 ? fromLine : 1 };
      const account = openAccount(given, inputs, directoryOf(location));
      const result = await accounted(account, given, async () => {
        // An offset above 0 cannot be that of a new stream, so a mistyped name creates nothing.
        store ??= await accessStore(location, (expectedOffset ?? 0) === 0 ? 'create' : 'write', options);
        if (expectedOffset === undefined) return appendTo(store, name, account, given, signal);
        return appendAt(store, name, account, { ...given, expectedOffset }, signal);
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
  await printSummary(name, { ...results.reduce(sumOf), failure }, options);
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
  store: StoreAccess,
  name: string,
  account: IngestAccount,
  options: IngestOptions,
  signal: AbortSignal,
): Promise<Outcome> {
  const known = await store.findStream(name, signal);
  const before = await known?.info();
  const isChange = await checkSettings(options, known, 'ingest');
  const configured = async (): Promise<StreamAccess> => {
    if (known === undefined) return store.stream(name, streamOptionsOf(options));
    // The first line may come much later, and a plain restart must not undo what was configured meanwhile.
    if (isChange) await applySettings(options, known);
    return known;
  };
  let stream: StreamAccess | undefined;
  const failed = new AbortController();
  let expired: Kept | undefined;
  const renew = async ({ config }: StreamAccess): Promise<AppendTarget> => {
    stream = await store.stream(name, config);
    expired = appender.kept;
    note(`${name} was deleted: created it again, so its offsets start at 0`, options.json === true);
    return stream;
  };
  const open = async (): Promise<AppendTarget> => {
    const first = (stream ??= await configured());
    const mayEnd = first.config.retention.deleteWhenEmpty === true;
    const target = watched(mayEnd ? new RenewingTarget(first, () => renew(first)) : first, failed);
    return { ...target, inputBytes: first.inputBytes };
  };
  // The stream is made or changed for the first line that is good.
  const appender = new BoundedAppender(() => abortingOnFailure(failed, open));
  const maxAge = maxAgeOf(options, known);
  const failure = await attempt(() =>
    appendInput(appender, options, AbortSignal.any([signal, failed.signal]), maxAge, account),
  );
  // Of an input without a line as well, unless it was refused or cut short.
  if (failure === undefined && !signal.aborted && stream === undefined) {
    if (known === undefined) refuseNameOfFile(name, options);
    stream = await configured();
  }
  // Also after a failure: what is still on the way may become durable, and is counted then.
  await appender.settled();
  // That of an append is about earlier lines than one of the input, and may leave their outcome unknown.
  const appendFailure = await attempt(() => appender.finish());
  const kept = keptOf(appender.kept, stream?.kept, expired);
  // The summary must not depend on a server that may be gone by now.
  const info = failure === undefined && kept.records === 0 ? await (stream ?? known)?.info() : before;
  const rest = appendFailure === undefined || isRefusal(appendFailure) ? 'absent' : 'unknown';
  return { kept, next: info?.durableOffset ?? (stream && 0), failure: appendFailure ?? failure, rest };
}

/** For a new stream that would get no records. */
function refuseNameOfFile(name: string, { isNamedAsFile }: IngestOptions): void {
  if (isNamedAsFile !== true) return;
  throw usageError(
    `standard input has no records, and the file ${name} is taken as the name of the stream: ` +
      'name a stream before the file, or add - to create an empty stream of that name',
  );
}

/** A server also counts parts of batches, but not what went to the `expired` predecessors of its stream. */
function keptOf(batches: Kept, served: Kept | undefined, expired: Kept | undefined): Kept {
  if (expired === undefined) return served ?? batches;
  if (served === undefined || served.records === 0) return { ...batches, firstOffset: 0 };
  return { ...served, records: expired.records + served.records, bytes: expired.bytes + served.bytes };
}

/** All of the input or nothing. The settings come last, so that a writer that loses a race changes nothing. */
async function appendAt(
  store: StoreAccess,
  name: string,
  account: IngestAccount,
  options: IngestOptions & { readonly expectedOffset: number },
  signal: AbortSignal,
): Promise<Outcome> {
  const { expectedOffset } = options;
  const known = await (expectedOffset === 0 ? store.findStream(name, signal) : existingStream(store, name, signal));
  const before = await known?.info();
  const isChange = await checkSettings(options, known, 'ingest');
  const collector = new RecordCollector();
  const input = new BoundedAppender(collector);
  let { kept } = input;
  let rest: Stored['rest'] = 'void';
  let next = before?.durableOffset;
  const failure = await attempt(async () => {
    // The records are under the old retention until the new one applies.
    const maxAge = Math.min(maxAgeOf({}, known), maxAgeOf(options, known));
    await appendInput(input, options, signal, maxAge, account);
    const interrupted = interruption(signal);
    if (interrupted !== undefined) throw interrupted;
    if (known === undefined && input.kept.records === 0) refuseNameOfFile(name, options);
    const stream = known ?? (await store.stream(name, {}));
    rest = 'unknown';
    await stream.appendAt(collector.records, expectedOffset);
    rest = 'absent';
    next = expectedOffset + input.kept.records;
    kept = { ...input.kept, firstOffset: expectedOffset, nextOffset: next };
    if (isChange) await applySettings(options, stream);
  });
  if (isMillraceError(failure, 'ERR_MILLRACE_OFFSET_CONFLICT')) next = failure.details.actual;
  return { kept, next, failure, rest: isRefusal(failure) ? 'void' : rest };
}

/** Whether an append that failed so has certainly stored no more than was counted. */
function isRefusal(failure: Error | undefined): boolean {
  const codes = ['ERR_MILLRACE_RECORD_TOO_LARGE', 'ERR_MILLRACE_BATCH_TOO_LARGE', 'ERR_MILLRACE_OFFSET_CONFLICT'];
  return isMillraceError(failure) && codes.includes(failure.code);
}

/** Once the settings are applied. */
function maxAgeOf(settings: StreamSettings, known: StreamAccess | undefined): number {
  const maxAge = settings.maxAge ?? known?.config.retention.maxAge;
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
  { kept, next, failure, rejected, columns, account }: Result,
  { json, csv, rejects }: IngestOptions,
): Promise<void> {
  const { firstOffset = next ?? 0, nextOffset = next ?? 0, records } = kept;
  if (json) {
    const counts = { records, ...(rejects === undefined ? {} : { rejected }), bytes: kept.bytes };
    const complete = failure === undefined;
    return printJson({ stream: name, ...(csv && { columns }), ...counts, firstOffset, nextOffset, complete });
  }
  const offsets = records === 0 ? `the next offset is ${next}` : `offsets ${firstOffset} to ${nextOffset - 1}`;
  const place = records === 0 && next === undefined ? '' : ` in ${name}: ${offsets}`;
  const aside =
    rejects === undefined ? '' : `; ${counted(rejected, `rejected ${account.noun}`)} set aside in ${rejects}`;
  await print(`${counted(records, 'record')} (${bytes(kept.bytes)}) kept${place}${aside}\n`);
  if (columns.length > 0) await print(`${counted(columns.length, 'column')}: ${quote(columns.join(', '))}\n`);
}
