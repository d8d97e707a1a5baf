/** A journal continues its index without a gap, and points only at records that were committed. */
import { messageOf } from '../../base/any-error.ts';
import type { Sliced } from '../../base/slices.ts';
import { isInFeed } from '../../record/feed-definition.ts';
import { readEntries } from '../../record/feed-page.ts';
import type { FeedRow } from './feed-rows.ts';
import type { State } from './state.ts';

export function* checkFeed(state: State, feed: FeedRow, found: string[]): Sliced<void> {
  const report = (problem: string): void => void found.push(`the journal of stream ${feed.streamId}: ${problem}`);
  const index = state.streams.get(feed.streamId);
  if (index === undefined) {
    report('its index is missing');
    return;
  }
  const add = (streamId: number, firstOffset: number, count: number, epoch: number): void => {
    const stream = state.streams.get(streamId);
    if (streamId >= state.nextStreamId) report(`stream ${streamId} was never created`);
    if (stream === undefined) return;
    if (!isInFeed(stream.name, feed.prefix ?? '')) report(`stream ${streamId} is not in the feed`);
    if (epoch >= stream.epoch && firstOffset + count > stream.nextOffset) {
      report(`stream ${streamId} ends below offset ${firstOffset + count}`);
    }
  };
  let [position, bytes] = [index.nextOffset, 0];
  for (const page of feed.pages) {
    try {
      const first = page.nextPosition - readEntries(page.bytes, { add });
      if (first !== position) report(`a page starts at ${first} instead of ${position}`);
    } catch (error) {
      report(messageOf(error));
    }
    position = page.nextPosition;
    bytes += page.bytes.length;
    yield 1 + page.bytes.length / 16;
  }
  if (position !== state.feeds.endOf(index)) report(`pages end at ${position} instead of ${feed.nextPosition}`);
  if (bytes !== feed.bytes) report(`bytes is counted as ${feed.bytes} and adds up to ${bytes}`);
}
