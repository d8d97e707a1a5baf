/** Sets and deletes the offsets of several consumers, as the command line and the HTTP server do for an operator. */
import { ADVICE } from '../errors/advice.ts';
import { termsOf } from '../errors/feed-names.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { runningConsumer } from './consume/offset-guards.ts';
import { checkReference } from '../tracking/reference.ts';
import { belowStart, beyondLast, checkOffset } from '../errors/offset-checks.ts';
import { Feed } from '../feeds/feed.ts';
import type { Stream } from '../stream/stream.ts';

export interface OffsetChanges {
  /** The offsets to store, by the consumer's name. */
  readonly set: Readonly<Record<string, number>>;
  /** The consumers to delete. A consumer that is also in `set` ends up deleted. */
  readonly delete: readonly string[];
}

/**
 * Checks every name and offset before it applies any. It then applies the changes one by one, not atomically, and
 * resolves when all are durable.
 */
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
    if (!deleted.has(reference)) await checkStart(source, offset);
  }
  for (const reference of deleted) {
    if (set.delete(reference) || (await stream.hasOffset(reference))) continue;
    throw new MillraceError(
      'ERR_MILLRACE_INVALID_REFERENCE',
      `${subject} has no consumer ${JSON.stringify(reference)}: ${ADVICE.consumerMissing}`,
    );
  }
  for (const [reference, offset] of set) {
    const refusal = ownedOffset(source, reference, offset);
    if (refusal !== undefined) throw refusal;
  }
  const { context } = stream.readParts();
  // `storeOffset` refuses to move a consumer of `millrace/consume` that another process is running. With several
  // changes, check that for all of them first, so that a refusal leaves none of them applied.
  for (const [reference, offset] of context.shared && set.size + deleted.size > 1 ? set : []) {
    if (await context.consumers.runsElsewhere(context, stream.streamId, reference))
      throw runningConsumer(stream.name, reference, offset);
  }
  // Deletions go first to make room in a stream that is at its limit of consumers.
  for (const reference of deleted) await stream.deleteOffset(reference);
  for (const [reference, offset] of set) await stream.storeOffset(reference, offset, { durable: true });
}

/**
 * Refuses an offset whose next record has been trimmed, because the consumer could not continue from there. A feed
 * accepts any offset, because its readers skip removed records.
 */
async function checkStart(source: Stream | Feed, offset: number): Promise<void> {
  const firstOffset = source instanceof Feed ? 0 : (await source.info()).firstOffset;
  if (offset + 1 < firstOffset) throw belowStart(source.name, offset, firstOffset);
}

/**
 * Checks an offset that a consumer stores for itself: it refuses a step back whose next record has been trimmed. A
 * first offset or a step forward is accepted even then, because it may be real progress that a trim has overtaken
 * since.
 */
export async function checkRewind(source: Stream | Feed, reference: string, offset: number): Promise<void> {
  if (source instanceof Feed || offset >= ((await source.storedOffset(reference, undefined)) ?? -Infinity)) return;
  await checkStart(source, offset);
}

/**
 * The error with which `storeOffset` would refuse to move a consumer of `millrace/consume` that is running in this
 * store, or `undefined` if it would not refuse.
 */
export function ownedOffset(source: Stream | Feed, reference: string, offset: number): MillraceError | undefined {
  const stream = trackingStreamOf(source);
  return stream.readParts().context.consumers.guards.refusal(stream.streamId, reference, offset);
}

/** The stream that keeps the consumers of `source`. */
export function trackingStreamOf(source: Stream | Feed): Stream {
  return source instanceof Feed ? source.target : source;
}
