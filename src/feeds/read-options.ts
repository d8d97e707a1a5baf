/** How a feed is read, and what a reader gets. */
import { checkFunction, checkSignal, invalid, optional, shown } from '../errors/argument-checks.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { checkFilter, FILTER_OPTIONS, type FilterOptions } from '../read/read-filter.ts';
import { checkFilteredConsumer, checkFollow, checkFromSpelling } from '../read/read-options.ts';
import type { StreamRecord } from '../record/record-batch.ts';
import { toTimestamp } from '../units/values.ts';

/** A record as it is read from a feed. */
export interface FeedRecord extends StreamRecord {
  /** Its place in the feed. Positions ascend from 0 and never change; removed records leave gaps. */
  readonly position: number;
  /** The name of its stream. */
  readonly stream: string;
}

/** Where reading a feed starts. */
export type FeedReadFrom =
  /** The oldest record. */
  | 'first'
  /** After the newest record: only records that become durable after the caller first asks the iterator for one. */
  | 'next'
  /** At this position, or at the next one that still has a record. */
  | number
  /** After the position stored for this reference; at the oldest record when there is none. */
  | {
      /** The name that the position was stored under. */
      readonly reference: string;
    };

/** How a feed is read. */
export interface FeedReadOptions extends FilterOptions {
  /** Default `first`. */
  readonly from?: FeedReadFrom;
  /** End before this position. Default none. */
  readonly to?: number;
  /** Stop after this many records. Default unlimited. */
  readonly limit?: number;
  /**
   * Wait for new records at the end instead of stopping, and for an object store or database that cannot be reached
   * instead of failing. A read from `next` still fails in such an outage while it looks up where to start, because it
   * would otherwise skip the records committed during the wait. Default false.
   */
  readonly follow?: boolean;
  /**
   * Called and awaited each time the caller's loop has handled every record that the feed had at the reader's last
   * check for new records, and once at the start if there is nothing to read. `next` is how far the read has looked:
   * the position at which it goes on. With a filter it is called again as that moves, even without a match, so a
   * consumer stores `next - 1` here unless `next` is 0. What it throws ends the reading.
   */
  readonly onCaughtUp?: (next: number) => unknown;
  /** Ends the reading with `ERR_MILLRACE_ABORTED`. */
  readonly signal?: AbortSignal;
  /**
   * When retention, a trim or the deletion of its stream has removed the next record: `skip` (default) goes on; `error`
   * ends the reading with `ERR_MILLRACE_OFFSET_OUT_OF_RANGE`. A reading that starts neither at a given nor at a stored
   * position never fails in this way before it has returned a record or, with `follow` and a filter, has passed one and
   * caught up. A read from a reference with `key`, `where` or `contains` has no default: without this option or
   * `skipped`, it throws `ERR_MILLRACE_INVALID_ARGUMENT`.
   */
  readonly onTrimmed?: 'error' | 'skip';
  /**
   * Called with the positions [from, to) that were skipped because retention, a trim or a deletion had removed their
   * records. The range reaches from the first such position to the last, and may include other positions that the read
   * did not return. A read from a reference is also told of tombstones that key compaction dropped for their age. A
   * read that begins at the oldest record is not told of what was removed before it began. The call comes before the
   * next record is returned. What it throws ends the reading.
   */
  readonly skipped?: (from: number, to: number) => void;
}

export const FEED_READ_OPTIONS: ReadonlySet<string> = new Set([
  'from',
  'to',
  ...FILTER_OPTIONS,
  'limit',
  'follow',
  'onCaughtUp',
  'signal',
  'onTrimmed',
  'skipped',
]);
const FROM_NAMES: ReadonlySet<string> = new Set(['reference']);

/**
 * Throws `ERR_MILLRACE_INVALID_ARGUMENT` for a bad option. The reader checks the position or reference in `from` later.
 */
export function checkFeedReadOptions(options: FeedReadOptions): void {
  checkOptionNames(options, FEED_READ_OPTIONS, 'feed.read');
  const { from = 'first' } = options as { readonly from?: unknown };
  for (const place of [from, options.to]) {
    if (typeof place === 'object' && place !== null && ('timestamp' in place || toTimestamp(place) !== place)) {
      throw invalid('from and to of a feed must not be times: use since and until');
    }
  }
  const isReference = typeof from === 'object' && from !== null && 'reference' in from;
  if (!(from === 'first' || from === 'next' || typeof from === 'number' || isReference)) {
    checkFromSpelling(from, FROM_NAMES, 'feed.read');
    throw invalid(`from of a feed must be 'first', 'next', a position or { reference }, not ${shown(from)}`);
  }
  if (isReference) checkOptionNames(from, FROM_NAMES, 'feed.read', 'from.');
  for (const name of ['to', 'limit'] as const) {
    if (options[name] !== Infinity) optional(name, options[name], 0, Number.MAX_SAFE_INTEGER);
  }
  checkFollow(options);
  checkFilter(options);
  checkSignal(options.signal);
  const { onTrimmed = 'skip' } = options;
  if (!(onTrimmed === 'error' || onTrimmed === 'skip')) throw invalid("option onTrimmed must be 'error' or 'skip'");
  checkFunction('skipped', options.skipped);
  if (isReference) checkFilteredConsumer(options);
}
