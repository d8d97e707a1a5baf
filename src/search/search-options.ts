/** The public options of a search, their validation, and what the caller gets. */
import { checkSignal, flag, invalid, shown, whole } from '../errors/argument-checks.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import { FILTER_OPTIONS, type FilterOptions, ReadFilter } from '../read/read-filter.ts';
import type { StreamRecord } from '../record/record-batch.ts';
import { checkTimeUnit } from '../units/seconds.ts';
import { type SizeInput, toBytes } from '../units/values.ts';
import type { SearchPosition } from './position.ts';

/** A record as a search returns it. */
export interface SearchRecord extends StreamRecord {
  /** The name of its stream. */
  readonly stream: string;
}

/** What `store.search` looks for. */
export interface SearchOptions extends FilterOptions {
  /** Only streams whose names start with this text. It is not a pattern. Default all streams. */
  readonly prefix?: string | undefined;
  /** Return the records in the opposite order, newest first. Default false. */
  readonly reverse?: boolean | undefined;
  /** Stop after this many records. Default unlimited. */
  readonly limit?: number | undefined;
  /**
   * Only records that follow this one in the search's order. Pass a record of an earlier search or its `position`, with
   * the same `reverse`. Default from the beginning.
   */
  readonly after?: SearchPosition | undefined;
  /**
   * End early once `scannedBytes` has reached this size, such as `'64MiB'`. If `isComplete` is then false, go on from
   * `position`. A search exceeds the size until its position has moved, and until half of its work is new, because it
   * must first read again the chunks whose times span `after`. Default unlimited.
   */
  readonly maxScanBytes?: SizeInput | undefined;
  /**
   * With false, records come in no particular order, which spares sorting them. It must not be combined with
   * `maxScanBytes`. Default true.
   */
  readonly ordered?: boolean | undefined;
  /** Ends the search with `ERR_MILLRACE_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}

/** The checked options, with their defaults. */
export interface Query {
  readonly prefix: string;
  /** It belongs to one search, which narrows its times. */
  readonly filter: ReadFilter;
  readonly reverse: boolean;
  readonly limit: number;
  readonly after: SearchPosition | undefined;
  readonly maxScanBytes: number;
  readonly ordered: boolean;
  readonly signal: AbortSignal | undefined;
}

const NAMES: ReadonlySet<string> = new Set([
  'prefix',
  ...FILTER_OPTIONS,
  'reverse',
  'limit',
  'after',
  'maxScanBytes',
  'ordered',
  'signal',
]);

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming the option. A time such as `'1h'` counts from this call. */
export function queryOf(options: SearchOptions): Query {
  checkOptionNames(options, NAMES, 'store.search');
  const { prefix = '', after, signal } = options;
  checkPrefix(prefix);
  checkTimeUnit('since', options.since);
  checkTimeUnit('until', options.until);
  checkSignal(signal);
  const maxScanBytes = bound('maxScanBytes', toBytes('maxScanBytes', options.maxScanBytes));
  const ordered = flag('ordered', options.ordered ?? true);
  if (!ordered && maxScanBytes !== Infinity)
    throw invalid('maxScanBytes must not be combined with ordered: false, because such a search cannot be resumed');
  return {
    prefix,
    filter: new ReadFilter(options),
    reverse: flag('reverse', options.reverse),
    limit: bound('limit', options.limit),
    after: after === undefined ? undefined : positionOf(after),
    maxScanBytes,
    ordered,
    signal,
  };
}

function bound(name: string, value: number | undefined): number {
  return value === Infinity ? value : whole(name, value, Infinity, 0, Number.MAX_SAFE_INTEGER);
}

function checkPrefix(prefix: unknown): void {
  if (typeof prefix !== 'string') throw invalid(`option prefix must be a string, not ${shown(prefix)}`);
  if (!prefix.endsWith('*')) return;
  const meant = shown(prefix.slice(0, prefix.split('').findLastIndex((letter) => letter !== '*') + 1));
  throw invalid(`option prefix is not a pattern, so it must not end in *: write ${meant} in place of ${shown(prefix)}`);
}

function positionOf(after: SearchPosition | null): SearchPosition {
  const { timestamp = NaN, stream, offset = NaN } = after ?? {};
  if (Number.isSafeInteger(timestamp) && typeof stream === 'string' && Number.isSafeInteger(offset))
    return { timestamp, stream, offset };
  throw invalid(
    'option after must be a record of a search or its position, with an integer timestamp, the name of a stream and ' +
      'an integer offset: to start at a time, use option since or until',
  );
}
