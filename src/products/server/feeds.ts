/** Feeds over HTTP: list, inspect, declare, delete. */
import { invalid } from '../../errors/argument-checks.ts';
import { objectOf } from './body.ts';
import { feedOf, findFeed, noFeed } from './context.ts';
import type { Exchange } from './exchange.ts';
import { checkedFeedToken } from './feed-history.ts';
import { tokenOf } from './history.ts';
import { conditionally } from './preconditions.ts';

export async function listFeeds(exchange: Exchange): Promise<void> {
  exchange.json({ feeds: await exchange.context.store.feeds() });
}

export async function getFeed(exchange: Exchange): Promise<void> {
  const feed = await feedOf(exchange.context.store, exchange.parameter('feed'));
  await checkedFeedToken(exchange, feed, tokenOf(exchange));
  exchange.json({ ...(await feed.info()), consumers: await exchange.patiently(feed.offsets()) });
}

/** `{"prefix": text}`: declares the feed, unless it exists with that prefix. */
export async function putFeed(exchange: Exchange): Promise<void> {
  const { store } = exchange.context;
  const name = exchange.parameter('feed');
  const { prefix, ...others } = await objectOf(exchange);
  if (typeof prefix !== 'string' || Object.keys(others).length > 0) {
    throw invalid('request body must be {"prefix": <text>}');
  }
  const exists = async (): Promise<boolean> => (await exchange.patiently(findFeed(store, name))) !== undefined;
  await conditionally(exchange, exists, async () => {
    const status = (await exists()) ? 200 : 201;
    await exchange.patiently(store.feed(name, { prefix }));
    exchange.json({ name, prefix }, status);
  });
}

export async function deleteFeed(exchange: Exchange): Promise<void> {
  const name = exchange.parameter('feed');
  if (!(await exchange.patiently(exchange.context.store.deleteFeed(name)))) throw noFeed(name);
  exchange.noContent();
}
