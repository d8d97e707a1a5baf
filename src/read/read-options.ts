/** The public options of a read, and their validation. */
import { checkFunction, checkSignal, flag, invalid, isPlainObject, shown } from '../errors/argument-checks.ts';
import { checkOffset } from '../errors/offset-checks.ts';
import { checkOptionNames, copyOptions } from '../errors/option-names.ts';
import { nearestName } from '../errors/spelling.ts';
import { boundOf } from '../units/place.ts';
import { checkTimeUnit } from '../units/seconds.ts';
import { type BoundInput, isTextual, toTimestamp } from '../units/values.ts';
import { checkFilter, FILTER_OPTIONS, type FilterOptions, hasContentFilter } from './read-filter.ts';

/** Where reading starts. */
export type ReadFrom =
  /** The oldest record. */
  | 'first'
  /** The newest record. */
  | 'last'
  /** After the newest record: the read returns only records that become durable after its iteration has begun. */
  | 'next'
  /** At this offset. */
  | number
  /** At the first record with this timestamp or a later one, in offset order. */
  | {
      /**
       * A time, in the same forms as the filter option `since`. All records after the start are returned, whatever
       * their timestamps. To leave out records with earlier timestamps, use `since`.
       */
      readonly timestamp: BoundInput;
    }
  /** After the offset stored for this reference, or at the oldest record if no offset is stored. */
  | {
      /** The name that the offset was stored under. */
      readonly reference: string;
    };

/** The offset before which reading ends. The stream need not have reached it. */
export type ReadTo = number;

/** How a stream is read. */
export interface ReadOptions extends FilterOptions {
  /** Default `first`, and `last` with `reverse`. */
  readonly from?: ReadFrom;
  /**
   * Ends before this offset, also with `reverse`, so a read with `to: n` and one with `from: n` share no record. With
   * `follow`, the reading waits until the stream gets there. To leave out records from a certain time on, use the
   * filter option `until`. Default no end.
   */
  readonly to?: ReadTo;
  /**
   * Read backwards, newest first, also inside a batch. Default false. `from` names the first record returned:
   * - `last` and `next`: the newest durable one. `first`: the oldest, and so the only one.
   * - An offset: the newest record at or below it. Below the log start, and at -1, there is none.
   * - A timestamp: the last record, in offset order, with that timestamp or an earlier one.
   *
   * The reading ends at the log start. If a trim has removed offsets that it was still to read, an explicit
   * `onTrimmed: 'error'` makes it fail; otherwise it calls `skipped` and ends. A truncation of records that were
   * returned ends it with `ERR_MILLRACE_STREAM_TRUNCATED`. Combining `reverse` with `follow` or `from: { reference }`
   * throws `ERR_MILLRACE_INVALID_ARGUMENT`.
   */
  readonly reverse?: boolean;
  /** Stop after this many records. Default unlimited. */
  readonly limit?: number;
  /**
   * Wait for new records at the end instead of stopping, and for an object store or database that cannot be reached
   * instead of failing. Default false.
   */
  readonly follow?: boolean;
  /**
   * Called and awaited each time that the caller has handled every record and the read has found no more, and once at
   * the start if there is nothing to read. `next` is how far the read has looked: the offset at which it goes on. With
   * a filter it is called again as that moves, even without a match, so a consumer stores `next - 1` here unless `next`
   * is 0. It is not called when `limit` or `to` ends the read. What it throws ends the reading. Not with `reverse`.
   */
  readonly onCaughtUp?: (next: number) => unknown;
  /** Ends the reading with `ERR_MILLRACE_ABORTED`. */
  readonly signal?: AbortSignal;
  /**
   * What happens when a trim, by a call or by the stream's limits on age and size, has removed the next record to read,
   * even if a consumer reads. `error` ends the reading with `ERR_MILLRACE_OFFSET_OUT_OF_RANGE`. `skip` goes on at the
   * oldest record that is left, or with `reverse` ends the reading. Default `skip` if `skipped` or `reverse` is given,
   * and otherwise `error`. A read from a reference with `key`, `where` or `contains` has no default: without this
   * option or `skipped`, it throws `ERR_MILLRACE_INVALID_ARGUMENT`.
   */
  readonly onTrimmed?: 'error' | 'skip';
  /**
   * Called with the offsets [from, to) that were removed before the read reached them. For a consumer it is also called
   * with the offsets of tombstones that key compaction removed before the consumer read them.
   */
  readonly skipped?: (from: number, to: number) => void;
}

/** How a stream is read batch by batch. */
export interface BatchReadOptions extends ReadOptions {
  /**
   * Read each batch into the memory of the previous one. A batch, its keys and its values are then valid only until the
   * next batch is asked for. A reader that is done with each batch by then saves the allocation and the garbage
   * collection of all the bytes that it reads. Default false.
   */
  readonly reuse?: boolean;
}

export const READ_OPTIONS: ReadonlySet<string> = new Set([
  'from',
  'to',
  ...FILTER_OPTIONS,
  'reverse',
  'limit',
  'follow',
  'onCaughtUp',
  'signal',
  'onTrimmed',
  'skipped',
]);
const BATCH_NAMES: ReadonlySet<string> = new Set([...READ_OPTIONS, 'reuse']);
const FROM_NAMES: ReadonlySet<string> = new Set(['timestamp', 'reference']);
const PLACES: ReadonlySet<unknown> = new Set(['first', 'last', 'next']);

/**
 * Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming the option. An offset or reference in `from` is checked later, when the
 * read finds its start.
 */
export function checkReadOptions(options: ReadOptions): void {
  check(options, READ_OPTIONS);
}

/** Checks the same as `checkReadOptions`, and also allows `reuse`. */
export function checkBatchReadOptions(options: BatchReadOptions): void {
  check(options, BATCH_NAMES);
  flag('reuse', options.reuse);
}

function check(options: ReadOptions, names: ReadonlySet<string>): void {
  checkOptionNames(options, names, 'read');
  const { from = 'first', limit = Infinity, onTrimmed = 'error', signal } = options;
  if (limit !== Infinity && !(Number.isSafeInteger(limit) && limit >= 0)) {
    throw invalid(`limit must be a non-negative integer, not ${shown(limit)}`);
  }
  if (!isPlace(from)) {
    if (!Object.is(toTimestamp(from), from))
      throw invalid('from must not be a bare time: write from: { timestamp: time }');
    checkFromSpelling(from, FROM_NAMES, 'read');
    const given = shown(from) === 'an object' ? 'an object without either field' : shown(from);
    throw invalid(`from must be 'first', 'last', 'next', an offset, { timestamp } or { reference }, not ${given}`);
  }
  if (!(onTrimmed === 'error' || onTrimmed === 'skip')) throw invalid("option onTrimmed must be 'error' or 'skip'");
  checkFollow(options);
  checkSignal(signal);
  checkFunction('skipped', options.skipped);
  if (flag('reverse', options.reverse)) checkReverse(from, options);
  if (options.to !== undefined) checkTo(options.to, options.reverse);
  checkFilter(options);
  if (typeof from === 'object') checkFromNames(from);
  if (typeof from === 'object' && 'reference' in from) checkFilteredConsumer(options);
}

/**
 * Turns times that are given as text into numbers. A time such as `'10s'` counts back from the call, and must not move
 * if a follower only finds its start after waiting for an outage to end.
 */
export function withFixedTimes(options: BatchReadOptions): BatchReadOptions {
  const { from, since, until } = options;
  const start = typeof from === 'object' && 'timestamp' in from ? from.timestamp : undefined;
  if (!isTextual(start) && !isTextual(since) && !isTextual(until)) return options;
  return {
    ...copyOptions(options, BATCH_NAMES),
    ...(start !== undefined && { from: { timestamp: boundOf(start) } }),
    ...(since !== undefined && { since: boundOf(since) }),
    ...(until !== undefined && { until: boundOf(until) }),
  };
}

/** Whether a forward read continues at the log start, instead of failing, when a trim has overtaken it. */
export function skipsTrimmed({ onTrimmed, skipped }: Pick<ReadOptions, 'onTrimmed' | 'skipped'>): boolean {
  return onTrimmed === undefined ? skipped !== undefined : onTrimmed === 'skip';
}

export function checkFollow({ follow, onCaughtUp }: Pick<ReadOptions, 'follow' | 'onCaughtUp'>): void {
  flag('follow', follow);
  checkFunction('onCaughtUp', onCaughtUp);
}

/**
 * A consumer that stores only the offsets of its matches counts as overtaken once the records behind its last match
 * expire, although it has missed nothing. That may take weeks, so its first read must already say what it wants.
 */
export function checkFilteredConsumer(options: FilterOptions & Pick<ReadOptions, 'onTrimmed' | 'skipped'>): void {
  if (options.onTrimmed !== undefined || options.skipped !== undefined || !hasContentFilter(options)) return;
  throw invalid(
    'a read from a reference with key, where or contains must set onTrimmed, because the records behind its last ' +
      "match may be removed: pass onTrimmed: 'skip' to go on at the oldest record, or onTrimmed: 'error' with " +
      'onCaughtUp: (next) => next > 0 && source.storeOffset(reference, next - 1), as consume() does for you',
  );
}

function checkTo(to: unknown, reverse: boolean | undefined): void {
  if (typeof to !== 'number') {
    const option = reverse === true ? 'since' : 'until';
    throw invalid(`to must be an offset, not ${shown(to)}: to end at a time, use option ${option}`);
  }
  if (to !== -1 || reverse !== true) checkOffset(to);
}

/** Called with an invalid `from`. If one of its fields looks like a misspelling, throws an error that names it. */
export function checkFromSpelling(from: unknown, names: ReadonlySet<string>, subject: string): void {
  if (isPlainObject(from) && Object.keys(from).some((name) => nearestName(name, names) !== undefined))
    checkOptionNames(from, names, subject, 'from.');
}

function checkFromNames(from: object): void {
  checkOptionNames(from, FROM_NAMES, 'read', 'from.');
  if ('timestamp' in from && 'reference' in from) {
    throw invalid('from must not have both reference and timestamp: to filter by time, use option since');
  }
}

function checkReverse(from: ReadFrom, { follow, onCaughtUp }: ReadOptions): void {
  if (follow === true) throw invalid('reverse must not be combined with follow: new records arrive at the end');
  if (onCaughtUp !== undefined) throw invalid('reverse must not be combined with onCaughtUp: it never catches up');
  if (typeof from === 'object' && 'reference' in from) {
    throw invalid('reverse must not be combined with from: { reference }: pass the offset that queryOffset() returns');
  }
}

function isPlace(from: unknown): boolean {
  if (typeof from === 'number' || PLACES.has(from)) return true;
  if (typeof from !== 'object' || from === null) return false;
  if (!('timestamp' in from)) return 'reference' in from;
  checkTimeUnit('from.timestamp', from.timestamp);
  boundOf(from.timestamp as BoundInput, 'from.timestamp');
  return true;
}
