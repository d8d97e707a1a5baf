/** The projection of the guide, on the thread of writers that append at half their highest rate. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store, Stream } from '../../src/index.ts';
import { project } from '../../test/docs/projection-recipe.ts';
import { type Comparison, type Job, openStore, openStreams, PREFIX, type Sample, sample, valueOf } from './scenario.ts';

export const PROJECTED_STREAMS = 1_000;
const DURATION = 5_000;

/** Each stream has a writer that awaits its appends, and waits while they are together ahead of `rate`. */
async function write(streams: readonly Stream[], rate: number): Promise<number> {
  const start = performance.now();
  let [events, elapsed] = [0, 0];
  let tick: Promise<void>;
  const startTick = (): void => {
    elapsed = performance.now() - start;
    if (elapsed < DURATION) tick = sleep(1).then(startTick);
  };
  startTick();
  const writers = streams.map(async (stream) => {
    while (elapsed < DURATION) await (1_000 * events < rate * elapsed ? stream.append(valueOf(events++)) : tick);
  });
  await Promise.all(writers);
  return events;
}

/** The sample lasts until the last event is in the stored totals. */
async function follow(store: Store, streams: readonly Stream[], rate: number, lags: number[]): Promise<Sample> {
  const feed = await store.feed('sales');
  const before = (await feed.info()).nextPosition - 1;
  await feed.storeOffset('totals', before, { durable: true });
  await store.deleteStream('totals');
  const [stop, news] = [new AbortController(), new EventEmitter()];
  const running = project(store, { signal: stop.signal, onCurrent: (totals) => news.emit('current', totals) });
  const ended = assert.rejects(running, { code: 'ERR_MILLRACE_ABORTED' });
  const [totals] = (await once(news, 'current')) as [Map<string, number>];
  let events = 0;
  const measured = await sample(async () => {
    events = await write(streams, rate);
    const writtenAt = performance.now();
    while ((await feed.queryOffset('totals')) !== before + events) await sleep(1);
    lags.push(performance.now() - writtenAt);
    return events;
  });
  await store.flush();
  stop.abort();
  await ended;
  let cents = 0;
  while (events > 0) cents += (JSON.parse(String(valueOf(--events))) as { cents: number }).cents;
  assert.equal(
    [...totals.values()].reduce((sum, total) => sum + total),
    cents,
  );
  return measured;
}

export async function projection(job: Job): Promise<Comparison[]> {
  const store = await openStore(job);
  await store.feed('sales', { prefix: PREFIX });
  const streams = await openStreams(store, PROJECTED_STREAMS);
  const measured: Sample[] = [];
  const baseline: Sample[] = [];
  const lags: number[] = [];
  for (let round = 0; round < job.rounds; round += 1) {
    const highest = await sample(() => write(streams, Infinity));
    await store.flush();
    baseline.push(highest);
    measured.push(await follow(store, streams, highest.rate / 2, lags));
  }
  await store.close();
  return [{ label: `ends ${Math.ceil(Math.max(...lags))} ms behind`, measured, baseline }];
}
