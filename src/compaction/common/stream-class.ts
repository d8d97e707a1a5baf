/**
 * Which streams may share an object. What dies together should lie together, and what has to be found and rewritten for
 * a reason of its own (a deadline, keys) should not drag other streams along.
 */
import { KIB, MIB } from '../../limits/limits.ts';
import type { KeyCompaction } from '../../record/key-compaction.ts';
import type { StreamConfig } from '../../record/stream-config.ts';

/** Data that expires. `bucket` numbers intervals of `expiryBucket` since the epoch. */
const EXPIRING = 'expires:';
const COMPACTED = 'compacted:';
const HOUR = 3_600_000;

/**
 * Names the class of a stream's data. `lastTimestamp` is the newest record's: with age-bound retention all of the data
 * has expired once that one has.
 */
export function classOf(config: StreamConfig, lastTimestamp: number, expiryBucket: number): string {
  const { retention, cleanup, deletionDeadline } = config;
  if (cleanup === 'compact') return paceOf(deletionDeadline) + timesOf(config.keyCompaction);
  if (deletionDeadline !== undefined) return 'deadline';
  if (retention.maxBytes !== undefined) return 'size';
  if (retention.maxAge === undefined) return 'infinite';
  return `${EXPIRING}${Math.floor((lastTimestamp + retention.maxAge) / expiryBucket)}`;
}

/** Keyed streams whose jobs cannot wait for a day would have their neighbours copied as often. */
function paceOf(deletionDeadline: number = Infinity): string {
  if (deletionDeadline <= HOUR) return 'deadline:minutes';
  if (deletionDeadline < 24 * HOUR) return 'deadline:hours';
  return deletionDeadline < Infinity ? 'deadline' : 'keys';
}

/** An object is rewritten by the shortest time of its streams, so these differ by less than a factor of two. */
function timesOf({ maxLag, tombstoneRetention }: KeyCompaction = {}): string {
  const division = (name: string, time: number | undefined): string =>
    time === undefined ? '' : `:${name} ${Math.ceil(Math.log2(time + 1))}`;
  return division('lag', maxLag) + division('tombstones', tombstoneRetention);
}

/** So little keyed data is cheap to copy for the sake of any stream. */
export const SMALL_KEYED_BYTES: number = 64 * KIB;
/** A keyed stream of this size has objects of its own. */
const LARGE_KEYED_BYTES: number = 8 * MIB;

/**
 * Divides the class of keyed streams by size, because small ones are due far more often than large ones. A stream is
 * set `apart` if it was copied only for the sake of others, or would have others copied for its own.
 */
export function keyedClass(className: string, streamId: number, bytes: number, apart?: 'idle' | 'busy'): string {
  if (bytes >= LARGE_KEYED_BYTES) return `${className}:stream ${streamId}`;
  if (apart !== undefined) return `${className}:${apart}`;
  return bytes > SMALL_KEYED_BYTES ? `${className}:medium` : className;
}

/** The class without the divisions of keyed streams. */
export function undivided(className: string): string {
  return className.replace(/(keys|deadline):.*/, '$1');
}

/** The class of key-compacted data, which never lies beside data that is not. */
export function compactedClass(className: string): string {
  return `${COMPACTED}${className}`;
}

/** The class of large runs in a merge of small ones, so that the next such merge need not copy them again. */
export function largeClass(className: string): string {
  return `large:${bucketOf(className) === undefined ? className : EXPIRING}`;
}

/** The bucket of expiring data; `undefined` for every other class. */
export function bucketOf(className: string): number | undefined {
  return className.startsWith(EXPIRING) ? Number(className.slice(EXPIRING.length)) : undefined;
}
