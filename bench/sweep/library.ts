/** The ways to append in the store's own process. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { OpenOptions, Store, Stream } from '../../src/index.ts';
import { programAt } from '../paths.ts';
import type { Way } from './cells.ts';
import type { ThreadData } from './producer-thread.ts';
import { linesOf, listsOf } from './records.ts';
import { type Call, type Job, load, type Session, storedIn, streamNames } from './session.ts';

type Start = (job: Job) => Promise<Session>;

const KEYS = 500;
/** Each has a ring and a WAL of its own, so the callers of a burst share them. */
const THREADS_MAX = 4;

function way<Input>(
  inputs: (job: Job) => () => Input,
  caller: (stream: Stream, store: Store) => (input: Input) => Promise<unknown>,
  options: OpenOptions = {},
): Start {
  return async (job) => {
    const next = inputs(job);
    const store = await (await load(job)).open({ dir: job.dir, ...options });
    const streams = await Promise.all(streamNames(job).map((name) => store.stream(name)));
    const calls = streams.map((stream) => caller(stream, store)).map((call) => () => call(next()));
    return { store, calls, stored: () => storedIn(store) };
  };
}

const texts = (job: Job): (() => string[]) => listsOf(job, String);
const many = (stream: Stream) => (records: Parameters<Stream['appendMany']>[0]) => stream.appendMany(records);

export const LIBRARY_WAYS: Record<Exclude<Way, 'ingest' | 'http' | 'kafka'>, Start> = {
  append: way(texts, (stream) => (values) => Promise.all(values.map((value) => stream.append(value)))),
  appendMany: way(texts, many),
  'appendMany-keyed': way((job) => listsOf(job, (value, index) => ({ value, key: `device-${index % KEYS}` })), many),
  'appendMany-bytes': way((job) => listsOf(job, (text) => Buffer.from(text)), many),
  json: way(
    (job) => listsOf(job, (text) => ({ value: JSON.parse(text) as object })),
    (stream) => (records) => stream.json().appendMany(records),
  ),
  appendLines: way(linesOf, (stream) => (lines) => stream.appendLines(lines)),
  'publisher-many': way(texts, (stream) => {
    const publisher = stream.publisher('sweep');
    let nextId = 0;
    return (values) => publisher.appendMany(values.map((value) => ({ publishingId: nextId++, value })));
  }),
  'publisher-lines': way(linesOf, (stream) => {
    const publisher = stream.publisher('sweep');
    let nextId = 0;
    return async (lines) => (nextId += (await publisher.appendLines(nextId, lines)).records);
  }),
  writable: way(texts, (stream) => {
    const writable = stream.writable();
    return async (values) => {
      for (const value of values.slice(0, -1)) if (!writable.write(value)) await once(writable, 'drain');
      await new Promise((resolve) => writable.write(values.at(-1), resolve));
    };
  }),
  batch: way(texts, (stream, store) => (values) => store.batch().append(stream, values).commit()),
  producer: startProducers,
  budget: way(texts, many),
  diskless: way(texts, many, { wal: false }),
};

async function startProducers(job: Job): Promise<Session> {
  const store = await (await load(job)).open(job.dir);
  const callers = streamNames(job).map((name) => ({ name, channel: new MessageChannel() }));
  const groups = Map.groupBy(callers, (_, index) => index % THREADS_MAX);
  const threads = await Promise.all(
    groups.values().map(async (group) => {
      const handle = await store.producer();
      const ports = new Map(group.map(({ name, channel }) => [name, channel.port2]));
      const workerData: ThreadData = { job, handle, ports };
      const transferList = [...handle.transferList, ...ports.values()];
      const thread = new Worker(programAt('sweep/producer-thread.js'), { workerData, transferList });
      await once(thread, 'message');
      return thread;
    }),
  );
  const calls = callers.map(({ channel: { port1 } }): Call => () => {
    port1.postMessage('call');
    return once(port1, 'message');
  });
  const stored = async (): Promise<number> => {
    for (const thread of threads) thread.postMessage('close');
    await Promise.all(threads.map((thread) => once(thread, 'message')));
    return storedIn(store);
  };
  return { store, calls, stored };
}
