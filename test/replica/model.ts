/** An endless script of atomic steps, and the state that a store has after any number of them. */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { Feed, Store, Stream } from '../../src/index.ts';
import { collect, texts } from '../support/test-store.ts';

type Parts = Record<'left' | 'right' | 'published' | 'cut', Stream> & { store: Store; feed: Feed };

const DURABLE = { durable: true };

/** Some go through the WAL and some through the manifest, so a point that mixes two instants matches no state. */
const STEPS: readonly ((parts: Parts, round: number) => Promise<unknown>)[] = [
  ({ store, left, right }, round) =>
    store
      .batch()
      .append(left, [valueOf(round)])
      .append(right, [valueOf(round)])
      .commit(),
  ({ left }, round) => left.configure({ metadata: { round } }),
  ({ published }, round) => published.publisher('gateway').append(round, valueOf(round)),
  ({ cut }, round) => cut.appendMany([valueOf(round), 'void']),
  ({ cut }, round) => cut.storeOffset('reader', round, DURABLE),
  ({ cut }, round) => cut.truncate({ after: round }),
  ({ cut }, round) => cut.trim(round),
  ({ feed }, round) => feed.storeOffset('projection', 2 * round, DURABLE),
];

function valueOf(round: number): string {
  return `round ${round} `.repeat(1 + (round % 7) * 20);
}

async function partsOf(store: Store): Promise<Parts> {
  const feed = await store.feed('both', { prefix: 'pair-' });
  const [left, right] = [await store.stream('pair-left'), await store.stream('pair-right')];
  return { store, feed, left, right, published: await store.stream('published'), cut: await store.stream('cut') };
}

/** Takes the steps from `from` up to `to`. `done` hears how many the store has then. */
export async function play(store: Store, from: number, to: number, done?: (steps: number) => unknown): Promise<void> {
  const parts = await partsOf(store);
  for (let step = from; step < to; step += 1) {
    await STEPS[step % STEPS.length]!(parts, Math.floor(step / STEPS.length));
    await done?.(step + 1);
  }
}

function stateAfter(steps: number): object {
  const times = (kind: number): number => Math.floor((steps + STEPS.length - 1 - kind) / STEPS.length);
  const last = (kind: number): number | undefined => (times(kind) === 0 ? undefined : times(kind) - 1);
  const values = (kind: number): string[] => Array.from({ length: times(kind) }, (_, round) => valueOf(round));
  return {
    pair: [values(0), values(0)],
    feed: values(0).flatMap((_, round) => [`${2 * round} pair-left ${round}`, `${2 * round + 1} pair-right ${round}`]),
    metadata: times(1) === 0 ? undefined : { round: last(1) },
    published: [values(2), last(2)],
    cut: [...values(3).slice(last(6)), ...(times(3) > times(5) ? ['void'] : [])],
    reader: last(4),
    projection: times(7) === 0 ? undefined : 2 * (times(7) - 1),
  };
}

/** How many steps the store has had. Fails unless it holds exactly the state after them. */
export async function stepsOf(store: Store): Promise<number> {
  const { left, right, published, cut, feed } = await partsOf(store);
  const found = {
    pair: [await texts(left.read()), await texts(right.read())],
    feed: (await collect(feed.read())).map(({ position, stream, offset }) => `${position} ${stream} ${offset}`),
    metadata: left.config.metadata,
    published: [await texts(published.read()), await published.publisher('gateway').lastPublishingId()],
    cut: await texts(cut.read()),
    reader: await cut.queryOffset('reader'),
    projection: await feed.queryOffset('projection'),
  };
  const most = found.pair[0]!.length * STEPS.length;
  const steps =
    STEPS.map((_, back) => Math.max(0, most - back)).find((each) => isDeepStrictEqual(found, stateAfter(each))) ?? most;
  assert.deepEqual(found, stateAfter(steps), 'the store once had this state');
  assert.deepEqual((await store.verify()).problems, []);
  return steps;
}
