/**
 * Sorts streams into classes, of which each normally gets its own outputs. Data that expires together should share
 * objects, which can then be deleted whole. Streams that are rewritten for reasons of their own, such as a deletion
 * deadline or key compaction, should not share objects with streams that would be copied needlessly.
 */
import { KIB, MIB } from '../../limits/limits.ts';
import type { KeyCompaction } from '../../record/key-compaction.ts';
import type { StreamConfig } from '../../record/stream-config.ts';

/**
 * The prefix of the classes of data that expires. The *bucket* follows it. Time since 1970 is divided into intervals of
 * the length `expiryBucket`, a day by default, and the bucket is the number of the one in which the data expires.
 */
const EXPIRING = 'expires:';
const COMPACTED = 'compacted:';
const HOUR = 3_600_000;

/**
 * Returns the name of the class of a stream's data. `lastTimestamp` is that of the newest record, because under
 * `retention.maxAge` all of the data has expired once that record has.
 */
export function classOf(config: StreamConfig, lastTimestamp: number, expiryBucket: number): string {
  const { retention, cleanup, deletionDeadline } = config;
  if (cleanup === 'compact') return paceOf(deletionDeadline) + timesOf(config.keyCompaction);
  if (deletionDeadline !== undefined) return 'deadline';
  if (retention.maxBytes !== undefined) return 'size';
  if (retention.maxAge === undefined) return 'infinite';
  return `${EXPIRING}${Math.floor((lastTimestamp + retention.maxAge) / expiryBucket)}`;
}

/**
 * Divides keyed streams by their deletion deadline. A stream with a deadline of less than a day is rewritten often, and
 * the other streams in its objects would be copied just as often.
 */
function paceOf(deletionDeadline: number = Infinity): string {
  if (deletionDeadline <= HOUR) return 'deadline:minutes';
  if (deletionDeadline < 24 * HOUR) return 'deadline:hours';
  return deletionDeadline < Infinity ? 'deadline' : 'keys';
}

/**
 * Divides keyed streams so that `maxLag` and `tombstoneRetention` differ by less than a factor of two within a class,
 * because the shortest time among its streams decides when an object is rewritten.
 */
function timesOf({ maxLag, tombstoneRetention }: KeyCompaction = {}): string {
  const division = (name: string, time: number | undefined): string =>
    time === undefined ? '' : `:${name} ${Math.ceil(Math.log2(time + 1))}`;
  return division('lag', maxLag) + division('tombstones', tombstoneRetention);
}

/** Up to this many bytes of keyed streams are cheap enough to copy whenever any stream in their object is due. */
export const SMALL_KEYED_BYTES: number = 64 * KIB;
/** A keyed stream of this size has objects of its own. */
const LARGE_KEYED_BYTES: number = 8 * MIB;

/**
 * Divides a class of keyed streams by size. A job rewrites whole objects, and small streams are due far more often than
 * large ones, which would be copied along each time. `apart` gives a stream a separate class, unless the stream is
 * large enough for objects of its own. `apart` is `idle` if the stream has no new records, and is copied only because
 * others are due. It is `busy` if the stream is compacted so often that it should not share objects with the others.
 *
 * Rejected designs:
 * - With an object for every keyed stream, 100,000 tiny streams would need 100,000 objects.
 * - With more classes of sizes, a job would need more memory, because it keeps an output open for each class.
 * - A job could copy only the stream that is due. But its input would then live on for the other streams, and still
 *   contain the replaced records, which a deletion deadline requires to be erased.
 */
export function keyedClass(className: string, streamId: number, bytes: number, apart?: 'idle' | 'busy'): string {
  if (bytes >= LARGE_KEYED_BYTES) return `${className}:stream ${streamId}`;
  if (apart !== undefined) return `${className}:${apart}`;
  return bytes > SMALL_KEYED_BYTES ? `${className}:medium` : className;
}

/** Returns the name of the class without the suffixes that divide keyed streams. */
export function undivided(className: string): string {
  return className.replace(/(keys|deadline):.*/, '$1');
}

/** Returns the class for key-compacted data, which never shares an object with uncompacted data. */
export function compactedClass(className: string): string {
  return `${COMPACTED}${className}`;
}

/**
 * Returns the class for large runs in a merge that lowers the number of runs. They get their own outputs, so that the
 * next such merge need not copy them again. All expiring data shares one such class, whatever its bucket.
 */
export function largeClass(className: string): string {
  return `large:${bucketOf(className) === undefined ? className : EXPIRING}`;
}

/** Returns the bucket of a class of expiring data, or `undefined` for any other class. */
export function bucketOf(className: string): number | undefined {
  return className.startsWith(EXPIRING) ? Number(className.slice(EXPIRING.length)) : undefined;
}
