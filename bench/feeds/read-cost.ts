/** The bytes that catching up reads for each event, in a store and in one ten times as large. Linux only. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { SeededRandom } from '../../src/base/random.ts';
import type { Store } from '../../src/index.ts';
import type * as Server from '../../src/server.ts';
import { type Comparison, type Job, openStore, openStreams, PREFIX, type Sample, sample, valueOf } from './scenario.ts';

const GROUP = 2_000;

/** Each reads all events, and returns the bytes that went through sockets. */
const READERS: Record<string, (store: Store, events: number) => Promise<number>> = {
  'one read': readAll,
  'pages of 1000': (store, events) => readPages(store, events, 1_000),
  'pages of 50': (store, events) => readPages(store, events, 50),
};

async function readAll(store: Store, events: number): Promise<number> {
  let count = 0;
  for await (const { position } of (await store.feed('orders')).read()) assert.equal(position, count++);
  assert.equal(count, events);
  return 0;
}

async function readPages(store: Store, events: number, limit: number): Promise<number> {
  const { serve } = (await import(new URL('../../bundle/server.js', import.meta.url).href)) as typeof Server;
  const server = await serve(store, { host: '127.0.0.1', port: 0 });
  const agent = new Agent({ keepAlive: true });
  const sockets = new Set<Socket>();
  for (let from = 0; from < events; from += limit) {
    const url = new URL(`/v1/feeds/orders/records?from=${from}&limit=${limit}`, server.url);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, { agent }, resolve).on('error', reject);
    });
    sockets.add(response.socket);
    assert.equal((await text(response)).split('\n').length - 1, Math.min(limit, events - from));
  }
  agent.destroy();
  await server.close();
  return [...sockets].reduce((sum, socket) => sum + socket.bytesRead + socket.bytesWritten, 0);
}

/** By the whole process, so temporary files count. */
function bytesRead(): number {
  return Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);
}

async function withStore(job: Job, use: (store: Store) => Promise<unknown>): Promise<void> {
  const store = await openStore(job);
  store.pauseCompaction();
  await use(store);
  await store.close();
}

async function fill(store: Store, job: Job, valueBytes: number): Promise<void> {
  const random = new SeededRandom(2);
  const parts = valueBytes / valueOf(0).length;
  await store.feed('orders', { prefix: PREFIX });
  const streams = await openStreams(store, job.streams);
  const append = (event: number): Promise<number> => {
    const value = Buffer.concat(Array.from({ length: parts }, (_, at) => valueOf(event * parts + at)));
    return streams[random.below(job.streams)]!.append(value);
  };
  for (let first = 0; first < job.events; first += GROUP) {
    await Promise.all(Array.from({ length: Math.min(GROUP, job.events - first) }, (_, at) => append(first + at)));
  }
  await store.flush();
}

/** Each reader has the store newly opened. */
async function measure(job: Job, valueBytes: number): Promise<Map<string, Sample>> {
  const samples = new Map<string, Sample>();
  await withStore(job, (store) => fill(store, job, valueBytes));
  for (const state of ['flushed', 'merged']) {
    if (state === 'merged') await withStore(job, (store) => store.compact({ force: true }));
    for (const [name, read] of Object.entries(READERS)) {
      await withStore(job, async (store) => {
        let others = bytesRead();
        const timed = await sample(async () => {
          others += await read(store, job.events);
          return job.events;
        });
        samples.set(`${valueBytes} B, ${state}, ${name}`, { ...timed, readBytes: (bytesRead() - others) / job.events });
      });
    }
  }
  rmSync(job.dir, { recursive: true });
  return samples;
}

export async function readCost(job: Job): Promise<Comparison[]> {
  const large = { ...job, dir: join(job.dir, 'store') };
  const small = { ...large, streams: Math.ceil(job.streams / 10), events: Math.ceil(job.events / 10) };
  const comparisons: Comparison[] = [];
  for (const valueBytes of [100, 1_000]) {
    const baseline = await measure(small, valueBytes);
    for (const [growth, streams] of Object.entries({ 'longer streams': small.streams, 'more streams': job.streams })) {
      for (const [label, measured] of await measure({ ...large, streams }, valueBytes)) {
        comparisons.push({ label: `${growth}, ${label}`, measured: [measured], baseline: [baseline.get(label)!] });
      }
    }
  }
  return comparisons;
}
