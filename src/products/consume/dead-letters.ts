/** What becomes of a record that could not be handled. */
import { inspect } from 'node:util';
import { isError } from '../../base/any-error.ts';
import { invalid } from '../../errors/argument-checks.ts';
import type { RecordHeader, Stream } from '../../index.ts';
import { isInFeed } from '../../internal.ts';
import { HEADERS_BYTES_MAX, HEADERS_MAX } from '../../limits/limits.ts';
import type { Consumer } from './consumer.ts';
import { bytesOf, type SourceRecord } from './format.ts';

/** It gets a new timestamp, so that `maxAge` counts from now. */
export type DeadLetter = Pick<SourceRecord, 'key' | 'value' | 'headers'>;

const ORIGIN = 'millrace-origin';
const ERROR = 'millrace-error';
const ERROR_CHARACTERS_MAX = 1_000;

/** Creates the stream if there is none, with the deletion deadline of the consumed stream. */
export async function openDeadLetters({ source, settings }: Consumer): Promise<Stream> {
  const { deletionDeadline } = source.stream.config;
  const stream =
    (await source.store.findStream(settings.deadLetter)) ??
    (await source.store.stream(settings.deadLetter, deletionDeadline === undefined ? {} : { deletionDeadline }));
  if (stream.config.cleanup === 'delete') return stream;
  throw invalid(`option deadLetter must not name a stream with cleanup: 'compact', as ${stream.name} is`);
}

/** One record, or two if the record has no room for more headers: a note with those, and then the record as it is. */
export function deadLettersOf(
  consumer: Consumer,
  record: SourceRecord,
  attempts: number,
  error: unknown,
): DeadLetter[] {
  const { name, maxRecordBytes } = consumer.source;
  const { key, value, headers, stream = name, offset, position, timestamp } = record;
  const origin = {
    consumer: consumer.settings.reference,
    feed: consumer.feed?.name,
    deadLetter: consumer.settings.deadLetter,
    stream,
    offset,
    position,
    timestamp,
    attempts,
  };
  const reason = textOf(error).slice(0, Math.min(ERROR_CHARACTERS_MAX, maxRecordBytes / 8));
  const added = (fields: object): RecordHeader[] => [
    [ORIGIN, Buffer.from(JSON.stringify(fields))],
    [ERROR, Buffer.from(reason)],
  ];
  const letter = { key, value, headers: [...headers, ...added(origin)] };
  const headerBytes = bytesOf({ key: null, value: null, headers: letter.headers });
  if (bytesOf(letter) <= maxRecordBytes && headerBytes <= HEADERS_BYTES_MAX && letter.headers.length <= HEADERS_MAX)
    return [letter];
  return [
    { key: null, value: Buffer.from('null'), headers: added({ ...origin, note: true }) },
    { key, value, headers },
  ];
}

/**
 * A feed may include streams of dead letters. Its consumers pass over those that a feed's consumer has made of a record
 * of this feed, or one bad record would multiply among them.
 */
export function isEcho({ feed, settings, noted }: Consumer, { stream, offset, headers }: SourceRecord): boolean {
  if (feed === undefined || stream === undefined) return false;
  if (stream === settings.deadLetter || (noted.get(stream) === offset && noted.delete(stream))) return true;
  if (headers.at(-2)?.[0] !== ORIGIN) return false;
  const origins = headers.flatMap(([name, content]) => (name === ORIGIN ? parseOrigin(content) : []));
  const last = origins.at(-1);
  // A replayed one is in another stream.
  if (last?.deadLetter !== stream) return false;
  if (
    !origins.some(
      (origin) =>
        origin.feed !== undefined && typeof origin.stream === 'string' && isInFeed(origin.stream, feed.prefix),
    )
  )
    return false;
  if (last.note === true) noted.set(stream, offset + 1);
  return true;
}

/** Anybody can write such a header. */
function parseOrigin(content: Buffer | null): Partial<Record<'stream' | 'feed' | 'deadLetter' | 'note', unknown>> {
  try {
    return { ...(JSON.parse(String(content)) as object) };
  } catch {
    return {};
  }
}

/** With its causes, since only they say why a `fetch` has failed. */
function textOf(error: unknown, depth: number = 3): string {
  try {
    if (!isError(error)) return typeof error === 'string' ? error : inspect(error);
    const cause = error.cause ?? (error as { readonly errors?: readonly unknown[] }).errors?.[0];
    return [
      error.message || error.name,
      ...(cause === undefined || depth === 0 ? [] : [textOf(cause, depth - 1)]),
    ].join(': ');
  } catch {
    return 'an error that cannot be shown';
  }
}
