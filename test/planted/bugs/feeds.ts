/** Bugs of feeds. */
import { type PlantedBug, test } from '../bug.ts';

const SAME_RECORDS = 'a feed has the records of its streams, each once';
const MODEL = test('store/model', 'the feeds of a store have');

export const FEED_BUGS: readonly PlantedBug[] = [
  {
    name: 'feed entries without the epoch of their frame',
    file: 'src/append/feed-tap.ts',
    source: 'feed.entries.add(streamId, firstOffset, count, epoch);',
    replacement: 'feed.entries.add(streamId, firstOffset, count, 0);',
    breaks: SAME_RECORDS,
    caughtBy: MODEL,
  },
  {
    name: 'open streams miss a new feed',
    file: 'src/append/feed-tap.ts',
    source: 'membership.isStale = true;',
    replacement: 'membership.isStale = false;',
    breaks: SAME_RECORDS,
    caughtBy: MODEL,
  },
  {
    name: 'feed exists before its older records are indexed',
    file: 'src/feeds/open-feeds.ts',
    source: 'indexConfig(prefix, true)',
    replacement: 'indexConfig(prefix)',
    breaks: 'a crash leaves the whole feed or none',
    caughtBy: test('faults/feeds', 'each feed of a local store'),
  },
  {
    name: 'feed reader trusts a truncation that is not durable',
    file: 'src/feeds/skip-removed/skipping-window.ts',
    source: 'await this.#context.tail.whenTruncated?.(strands);',
    replacement: '',
    breaks: 'no reader sees a later position before an earlier one',
    caughtBy: test('faults/feeds', 'passes over truncated records'),
  },
];
