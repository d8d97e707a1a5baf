/** `GET /v1/overview`: what the dashboard shows of the store as a whole. */
import { PACKAGE_VERSION } from '../../base/package-version.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { FeedDescription, Store } from '../../index.ts';
import { STREAMS_LISTED } from '../../limits/limits.ts';
import type { Exchange } from './exchange.ts';

const PAGE_FEEDS = 10;

/** `since`: samples behind this sequence. */
export async function getOverview(exchange: Exchange): Promise<void> {
  const { store, sampler, layout, metrics } = exchange.context;
  const since = exchange.queryNumber('since', 0, 0, Number.MAX_SAFE_INTEGER);
  const { appends, recovery: _recovery, ...stats } = store.stats();
  const { tracking } = stats;
  // Reading them would visit every one, at each refresh.
  if (tracking && tracking.streamCount > STREAMS_LISTED) Object.defineProperty(tracking, 'streams', { value: {} });
  exchange.json({
    version: PACKAGE_VERSION,
    isReadOnly: appends === undefined,
    isShared: await store.isShared(),
    failure: store.failure?.code,
    startedAt: sampler.createdAt,
    uptime: sampler.uptime,
    // Buckets are for Prometheus.
    appends: appends && { ...appends, latency: undefined, acks: appends.latency.count },
    ...stats,
    generations: await layout.generations(),
    followers: metrics.followers,
    samples: sampler.since(since),
  });
}

export async function getStreamOverview(exchange: Exchange): Promise<void> {
  exchange.json(await exchange.patiently(exchange.context.store.catalogue.top()));
}

/** A `page` beyond the last one gives the last. */
export async function getFeedOverview(exchange: Exchange): Promise<void> {
  const { store } = exchange.context;
  const wanted = exchange.queryNumber('page', 1, 1, Number.MAX_SAFE_INTEGER);
  const all = await exchange.patiently(store.feeds());
  const pages = Math.max(1, Math.ceil(all.length / PAGE_FEEDS));
  const page = Math.min(wanted, pages);
  const rows = all.slice((page - 1) * PAGE_FEEDS, page * PAGE_FEEDS).map((feed) => withFigures(store, feed));
  exchange.json({ feeds: await exchange.patiently(Promise.all(rows)), total: all.length, page, pages });
}

/** Consumers are only counted, because their lag takes a read of records. */
async function withFigures(store: Store, description: FeedDescription): Promise<object> {
  try {
    const feed = await store.feed(description.name);
    return { ...(await feed.info()), consumers: (await feed.target.offsets()).length };
  } catch (error) {
    // A feed that was just deleted, or cannot be read, must not hide the others.
    if (isMillraceError(error)) return description;
    throw error;
  }
}
