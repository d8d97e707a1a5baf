/** `millrace read --feed`: the records of a feed on standard output. */
import { systemClock } from '../../base/clock.ts';
import { usageError } from '../command/usage.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { End, Place } from '../../units/place.ts';
import { type FilterFlags, filterOptionsOf } from './filter-options.ts';
import { printRaw, warn } from './output.ts';
import { checkRange } from './range-checks.ts';
import { existingFeed } from './store-access.ts';
import type { StoreOptions } from './store-command.ts';
import { accessStore, type StoreLocation } from './store-location.ts';

/** A feed can have a gap behind every record. */
const WARNING_INTERVAL = 60_000;

interface ReadFeedOptions extends StoreOptions, FilterFlags {
  readonly from?: Place;
  readonly to?: End;
  readonly limit?: number;
}

export async function readFeed(
  location: StoreLocation,
  name: string,
  options: ReadFeedOptions,
  until?: AbortSignal,
): Promise<void> {
  const { limit = Number.MAX_SAFE_INTEGER, json = false } = options;
  const from = options.from?.from ?? 'first';
  const to = options.to?.to ?? Number.MAX_SAFE_INTEGER;
  if (from === 'last' || typeof from === 'object')
    throw usageError('--from of a feed must be first, next or a position');
  checkRange(options);
  let warnedAt = -Infinity;
  const skipped = (position: number): void => {
    if (systemClock.monotonic() - warnedAt < WARNING_INTERVAL) return;
    warnedAt = systemClock.monotonic();
    warn(`skipping records that retention, a trim or a deletion has removed, the first at position ${position}`, json);
  };
  const store = await accessStore(location, 'read', options);
  try {
    const feed = await existingFeed(store, name, until);
    const request = {
      from,
      to,
      limit,
      json,
      skipped,
      ...filterOptionsOf(options),
      ...(until && { followUntil: until }),
    };
    for await (const { text } of feed.lines(request)) await printRaw(text);
  } catch (error) {
    // Ctrl-C is how following ends.
    if (until?.aborted !== true || !isMillraceError(error, 'ERR_MILLRACE_ABORTED')) throw error;
  } finally {
    await store.close();
  }
}
