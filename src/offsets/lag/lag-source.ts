/**
 * Finds the consumers of all streams and feeds for a *survey*, in which `LagGauge` collects their lags. It does not
 * open the consumed streams, because that would evict streams that are in use from the cache of open streams.
 */
import { READ_COST } from '../../base/loop-share.ts';
import type { LocalCoordinator } from '../../coordinator/embedded-coordinator.ts';
import { pagesOfStreams } from '../../coordinator/select-streams.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { definitionOf, isIndexName } from '../../record/feed-definition.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { lagsIn } from './consumer-lag.ts';
import type { StreamContext } from '../../stream/context.ts';
import { lagOf, lagsOf, markOvertaken, trackedOffsets } from '../consumers.ts';
import type { ConsumerOffset } from '../../stream/stream-offsets.ts';
import { StreamTracker } from '../wal/tracker.ts';
import { rememberingReader, type EntriesReader } from '../../tracking/tracking-loader.ts';
import type { OpenFeeds } from '../../feeds/open-feeds.ts';
import type { ExternalConsumers } from './external-consumers.ts';
import { type LagSource, type StreamLags, unlessOutage } from './lag-gauge.ts';
import { OldestWaiting } from './oldest-waiting.ts';
import { UnreadTimes } from './unread-times.ts';
import { streamPages } from '../../stream/stream-listing.ts';
import type { StoreStreams } from '../../stream/store-streams.ts';

/** What a survey has found out that is still needed until the next survey. */
interface Findings {
  /** The ids of the streams in which some offsets ahead of a consumer have no record. */
  readonly gapped: Set<number>;
  /**
   * One function for each stream in which a failed read kept the records ahead of its consumers from being counted.
   * Calling it tries that count again.
   */
  readonly retries: (() => Promise<{ failed: boolean }>)[];
  /**
   * Caches that all surveys share: `times` for the timestamps of unread records, and `read` for the tracking in runs.
   */
  readonly times: UnreadTimes;
  readonly read: EntriesReader;
}

export function lagSource(
  context: StreamContext,
  streams: StoreStreams,
  feeds: OpenFeeds,
  external: ExternalConsumers,
  manifest: LocalCoordinator | undefined,
): LagSource {
  const times = new UnreadTimes(context, new OldestWaiting(streams));
  const read = rememberingReader();
  let last: Findings = { gapped: new Set(), retries: [], times, read };
  let recoveries = 0;
  return {
    async revision() {
      const revisions = await context.coordinator.changeRevisions();
      if (revisions === undefined) return undefined;
      // `LagGauge` skips its survey while the text returned here stays the same. So retry the last survey's failed
      // counts here, and change the text only when one succeeds. That way, a count that keeps failing does not cause a
      // survey of all streams each time.
      for (const retry of last.retries) if (!(await retry()).failed) recoveries += 1;
      return `${revisions.streams} ${external.source !== undefined} ${recoveries}`;
    },
    async *all(purpose) {
      const found: Findings = { gapped: new Set(), retries: [], times, read };
      await context.consumers.findSources();
      for await (const page of candidates(context, manifest, [
        ...(external.source?.streamIds() ?? []),
        ...context.consumers.sourceIds,
        ...(context.shared ? [] : streams.withUnflushedTracking()),
      ])) {
        for (const stream of page) {
          await context.loopShare.pause(READ_COST);
          context.closing.throwIfAborted();
          const finding = isIndexName(stream.name)
            ? feedConsumersOf(feeds, stream, times)
            : consumersOf(context, streams, external, stream, found);
          const lags = await (purpose === 'list' ? unlessGone(finding, undefined) : finding.catch(unlessOutage));
          if (lags !== undefined && lags[1].length > 0) yield lags;
        }
      }
      if (purpose === 'gauge') last = found;
    },
    *atHand() {
      for (const open of streams.recent()) {
        const { tracker, streamId, name, firstOffset, epoch } = open;
        // Skip feeds and the sources of `millrace/consume`, because their lags cannot be computed without a read.
        if (isIndexName(name) || context.consumers.sourceIds.has(streamId)) continue;
        // Skip streams that may have offsets without records, because only a read can count the records that remain.
        // Also skip streams without a tracker that has all offsets in memory.
        if (
          !(tracker instanceof StreamTracker) ||
          open.handle.config.cleanup === 'compact' ||
          last.gapped.has(streamId)
        )
          continue;
        // The lag is counted to the durable end, but `open.nextOffset` includes appends that are not durable yet.
        // `durableNextOffset` needs the end of the flushed records, which is where the unflushed ones begin.
        const flushedEnd = Math.min(open.nextOffset, context.tail.unflushed.firstOffset(streamId) ?? Infinity);
        const nextOffset = context.tail.durableNextOffset(streamId, { firstOffset, nextOffset: flushedEnd, epoch });
        const tracked = { offsets: tracker.offsets(), firstOffset, nextOffset };
        yield [name, markOvertaken(external.added(streamId, lagsOf(tracked), tracked), firstOffset)];
      }
    },
  };
}

/**
 * Yields pages of the streams that may have consumers: those with stored offsets, and those in `withoutOffsets`, whose
 * consumers the coordinator may not know of. A shared store has no `manifest`, and asks its coordinator instead.
 */
async function* candidates(
  { coordinator }: StreamContext,
  manifest: LocalCoordinator | undefined,
  withoutOffsets: readonly number[],
): AsyncGenerator<readonly StreamDescription[]> {
  if (manifest !== undefined) {
    yield* pagesOfStreams(coordinator, [...new Set([...(await manifest.trackedStreams()), ...withoutOffsets])]);
    return;
  }
  const hint = { withOffsets: true } as const;
  const unlisted = new Set(withoutOffsets);
  for await (const page of streamPages({ streams: (range) => coordinator.streams({ ...range, ...hint }) }, {})) {
    for (const { streamId } of page) unlisted.delete(streamId);
    yield page;
  }
  if (unlisted.size > 0) yield await coordinator.streams({ streamIds: [...unlisted] });
}

async function consumersOf(
  context: StreamContext,
  streams: StoreStreams,
  external: ExternalConsumers,
  stream: StreamDescription,
  { gapped, retries, times, read }: Findings,
): Promise<StreamLags> {
  const tracked = await trackedOffsets(context, stream.streamId, await streams.trackerOf(stream), read);
  const consumers = external.added(stream.streamId, lagsOf(tracked), tracked);
  const count = async (): Promise<{ counted: ConsumerOffset[]; failed: boolean }> => {
    let failed = false;
    const counted = await lagsIn('records', context, stream, consumers, tracked.firstOffset, () => (failed = true));
    return { counted, failed };
  };
  const { counted, failed } = await count();
  if (failed) retries.push(count);
  if (counted.some(({ lag }, index) => lag !== consumers[index]?.lag)) gapped.add(stream.streamId);
  const all = context.consumers.sourceIds.has(stream.streamId)
    ? await context.consumers.withWaiting(stream.streamId, counted, async () => lagOf(-1, tracked))
    : counted;
  return [stream.name, markOvertaken(all, tracked.firstOffset), times.inStream(stream, tracked.nextOffset)];
}

async function feedConsumersOf(feeds: OpenFeeds, index: StreamDescription, times: UnreadTimes): Promise<StreamLags> {
  const { name, isUnfinished } = definitionOf(index);
  if (isUnfinished) return [index.name, []];
  const feed = await feeds.open(name, {});
  const { nextPosition } = await feed.info();
  return [index.name, await feed.offsets(), times.inFeed(feed, nextPosition)];
}
