/**
 * A consumer of `millrace/consume` keeps two streams whose names no user can give. This is what the engine knows of
 * them (docs/internals/formats/consumers.md).
 */
import { crypto } from '../base/built-ins.ts';
import { SINGLE_VERSIONS } from '../base/format-versions.ts';
import { textBytes } from '../base/write-text.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { STREAM_NAME_BYTES_MAX } from '../limits/limits.ts';
import type { StreamDescription } from './stream-config.ts';

export const CONSUMER_NAME_PREFIX = '/millrace-consumer1/';

/** Every such name lies between these two in any collation, also in one that ignores punctuation. */
export const CONSUMER_NAME_BOUNDS: readonly [string, string] = ['/millrace-consumer0', '/millrace-consumer2'];

/** Only `copies` holds the content of records. */
export type ConsumerPart = 'state' | 'copies';

/** The only header of a record in `copies`: the id of the stream that it was copied from. */
export const ORIGIN_HEADER = 'streamId';

/** In the metadata of `copies`: somebody has stored an offset under the consumer's name since its last start. */
export const MOVED_KEY = 'moved';

export function isMoved(copies: StreamDescription | undefined): boolean {
  return copies?.config.metadata?.[MOVED_KEY] === true;
}

/** Of the records that a consumer has read beyond its offset. */
export interface FinishedRecords {
  /** The encoded places of those that are handled, and their number. */
  readonly spans: string;
  readonly records: number;
  /** The place behind the last of them, or 0. */
  readonly end: number;
  readonly unfinished: number;
  /** The source's. */
  readonly epoch: number;
}

/** In the last record of the part `state`, as JSON. */
export interface ConsumerSummary {
  readonly version: number;
  readonly reference: string;
  /** Each record up to this offset or position is handled, is a dead letter, or waits. -1 for none. */
  offset: number;
  finished?: FinishedRecords | undefined;
  /** The source's at the last save. Missing or out of date in a summary of a release up to 0.7.0. */
  readonly epoch?: number;
  waiting: number;
  deadLetters: number;
  /** The name of their stream. */
  readonly deadLetter?: string;
  /** The number of failed attempts. It is missing before the first, and in a summary of a release up to 0.9.0. */
  failures?: number;
  nextRetryAt?: number | undefined;
  /** `text` is an offset in the part `copies`. */
  lastError?: { offset: number; attempt: number; time: number; text: number | undefined };
}

export const DEAD_LETTER_PREFIX = 'dead.';

/** The default name of the stream for dead letters. */
export function deadLetterNameOf(source: string, reference: string): string {
  // With dots in the reference, consumers of different sources could get the same name.
  const encoded = reference.replace(/[%/\\]/g, encodeURIComponent).replaceAll('.', '%2E');
  const name = `${DEAD_LETTER_PREFIX}${source}.${encoded}`;
  if (textBytes(name) <= STREAM_NAME_BYTES_MAX) return name;
  return DEAD_LETTER_PREFIX + crypto().createHash('sha256').update(name).digest('hex');
}

export function isConsumerName(streamName: string): boolean {
  return streamName.startsWith(CONSUMER_NAME_PREFIX);
}

/** `sourceId` is the id of the consumed stream, or of the consumed feed's index. */
export function consumerPrefixOf(sourceId: number): string {
  return `${CONSUMER_NAME_PREFIX}of-${sourceId}/`;
}

/** A reference may be as long as a whole stream name. */
export function prefixOf(sourceId: number, reference: string): string {
  return `${consumerPrefixOf(sourceId)}${crypto().createHash('sha256').update(reference).digest('hex').slice(0, 32)}/`;
}

export function sourceIdOf(consumerName: string): number {
  return Number.parseInt(consumerName.slice(`${CONSUMER_NAME_PREFIX}of-`.length), 10);
}

export function parseSummary(record: { readonly offset: number; readonly value: Buffer | null }): ConsumerSummary {
  const summary = JSON.parse(String(record.value)) as ConsumerSummary & { finished?: { at?: number } | undefined };
  // A summary that 0.5.0 or 0.6.0 wrote can have a stale copy of the field.
  if (summary.finished?.at === record.offset) delete summary.finished.at;
  else summary.finished = undefined;
  if (summary.version === SINGLE_VERSIONS.consumerState) return summary;
  const message = `the state of consumer ${JSON.stringify(summary.reference)} needs a newer release of millrace`;
  throw new MillraceError('ERR_MILLRACE_FORMAT_TOO_NEW', message);
}
