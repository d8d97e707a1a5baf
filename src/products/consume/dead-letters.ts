/** What becomes of a record that could not be handled. */
import { inspect } from 'node:util';
import { isError } from '../../base/any-error.ts';
import { flat } from '../../base/write-text.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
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

/** A new stream gets the deletion deadline of the consumed stream, and so does one of the default name without any. */
export async function openDeadLetters({ source, settings }: Consumer): Promise<Stream> {
  const { deletionDeadline } = source.stream.config;
  const ifNew = deletionDeadline === undefined ? {} : { deletionDeadline: `${deletionDeadline}ms` };
  const stream = await source.openDeadLetters(settings.deadLetter, { ifNew });
  if (stream.config.cleanup !== 'delete')
    throw invalid(`option deadLetter must not name a stream with cleanup: 'compact', as ${stream.name} is`);
  const lacksDeadline = deletionDeadline !== undefined && stream.config.deletionDeadline === undefined;
  if (lacksDeadline && stream.name === source.deadLetterNameOf(settings.reference)) await stream.configure(ifNew);
  return stream;
}

/** Writes to a new stream if somebody has deleted the old one meanwhile. */
export async function withDeadLetters(consumer: Consumer, write: (dead: Stream) => Promise<void>): Promise<void> {
  const dead = await openDeadLetters(consumer);
  await write(dead).catch(async (error: unknown) => {
    if (!isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) throw error;
    if ((await openDeadLetters(consumer)).streamId === dead.streamId) throw error;
    await withDeadLetters(consumer, write);
  });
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
  const reason = reasonOf(consumer, error);
  const trail = trailOf(consumer, record);
  const added = (fields: object): RecordHeader[] => [
    [ORIGIN, Buffer.from(flat(JSON.stringify(trail.length === 0 ? fields : { ...fields, trail })))],
    [ERROR, Buffer.from(flat(reason))],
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
export function isEcho(consumer: Consumer, record: SourceRecord): boolean {
  const { feed, settings } = consumer;
  if (feed === undefined) return false;
  return record.stream === settings.deadLetter || trailOf(consumer, record).some((name) => isInFeed(name, feed.prefix));
}

/** The streams in which feeds' consumers have failed at a dead letter. That of a note holds for the next record too. */
function trailOf({ noted }: Consumer, { stream, offset, headers }: SourceRecord): readonly string[] {
  if (stream === undefined) return [];
  const note = noted.get(stream);
  if (note?.offset === offset) return note.trail;
  if (headers.at(-2)?.[0] !== ORIGIN) return [];
  const origins = headers.flatMap(([name, content]) => (name === ORIGIN ? parseOrigin(content) : []));
  const last = origins.at(-1);
  // A replayed one is in another stream.
  if (last?.deadLetter !== stream) return [];
  const names = origins.flatMap((origin) => (origin.feed === undefined ? [] : [origin.trail, origin.stream].flat()));
  const trail = [...new Set(names)].filter((name) => typeof name === 'string');
  if (last.note === true) noted.set(stream, { offset: offset + 1, trail });
  return trail;
}

/** Anybody can write such a header. */
function parseOrigin(
  content: Buffer | null,
): Partial<Record<'stream' | 'feed' | 'deadLetter' | 'note' | 'trail', unknown>> {
  try {
    return { ...(JSON.parse(String(content)) as object) };
  } catch {
    return {};
  }
}

export function reasonOf({ source }: Consumer, error: unknown): string {
  return textOf(error).slice(0, Math.min(ERROR_CHARACTERS_MAX, source.maxRecordBytes / 8));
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
