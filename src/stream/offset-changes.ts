/** Sets and deletes the offsets of several consumers, as the command line and HTTP do for an operator. */
import { ADVICE } from '../errors/advice.ts';
import { termsOf } from '../errors/feed-names.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkReference } from '../tracking/reference.ts';
import { beyondLast, checkOffset } from '../errors/offset-checks.ts';
import { Feed } from './feed/feed.ts';
import type { Stream } from './stream.ts';

export interface OffsetChanges {
  /** Offsets by consumer. */
  readonly set: Readonly<Record<string, number>>;
  /** Applies after `set`: a consumer that both name is deleted. */
  readonly delete: readonly string[];
}

/** Checks every name and offset before it applies any. Resolves when the changes are durable. */
export async function changeOffsets(source: Stream | Feed, changes: OffsetChanges): Promise<void> {
  const stream = trackingStreamOf(source);
  const { subject, place } = termsOf(stream.name);
  const set = new Map(Object.entries(changes.set));
  const deleted = new Set(changes.delete);
  const nextOffset = source instanceof Feed ? (await source.info()).nextPosition : (await source.info()).nextOffset;
  for (const [reference, offset] of set) {
    checkReference(reference);
    checkOffset(offset, place);
    if (offset >= nextOffset) throw beyondLast(stream.name, offset, nextOffset - 1);
  }
  for (const reference of deleted) {
    if (set.delete(reference) || (await stream.hasOffset(reference))) continue;
    throw new MillraceError(
      'ERR_MILLRACE_INVALID_REFERENCE',
      `${subject} has no consumer ${JSON.stringify(reference)}: ${ADVICE.consumerMissing}`,
    );
  }
  // Beside a change that takes effect, an offset of a running consumer is only ignored.
  const refusals = [...set].flatMap(([reference, offset]) => ownedOffset(source, reference, offset) ?? []);
  if (refusals[0] !== undefined && refusals.length === set.size + deleted.size) throw refusals[0];
  // Deletions go first to make room in a stream that is at its limit of consumers.
  for (const reference of deleted) await stream.deleteOffset(reference, { durable: true });
  for (const [reference, offset] of set) await stream.storeOffset(reference, offset, { durable: true });
}

/**
 * For a remote caller, who gets no warning: the error that says so if `storeOffset` would ignore this offset. There is
 * none for a record that is being handled, whose progress the consumer is about to store itself.
 */
export function ownedOffset(source: Stream | Feed, reference: string, offset: number): MillraceError | undefined {
  const stream = trackingStreamOf(source);
  const [{ guards }, { streamId }] = [stream.readParts().context.consumers, stream];
  if (!guards.ignores(streamId, reference, offset) || guards.isHandling(streamId, reference, offset)) return undefined;
  const { subject, place } = termsOf(stream.name);
  const cause = `consumer ${JSON.stringify(reference)} of ${subject} is running and stores its own ${place}`;
  const message = `${cause}, so ${offset} was not stored: stop it first`;
  return new MillraceError('ERR_MILLRACE_CONFLICT', message, { details: { reference } });
}

/** The stream that keeps the consumers of `source`. */
export function trackingStreamOf(source: Stream | Feed): Stream {
  return source instanceof Feed ? source.target : source;
}

export function isFeed(source: Stream | Feed): source is Feed {
  return source instanceof Feed;
}
