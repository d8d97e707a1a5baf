/** A thread that sends a share of the records, through its own producer or connections. Runs in the load worker. */
import { attachProducer } from '../../index.ts';
import { ConnectionPool } from './connection-pool.ts';
import { Ledger } from './ledger.ts';
import { makerOf, type PayloadPart, recordsOfParts } from './makers.ts';
import { Sender } from './sender.ts';
import { ServerTarget } from './server-target.ts';
import { type Appender, appending, producersOf, type ThreadAccess } from './targets.ts';
import type { LoadOrder, LoadReply, LoadThreadData } from './thread-messages.ts';

export interface LoadThreadPort {
  onOrder(listener: (order: LoadOrder) => void): void;
  send(reply: LoadReply): void;
}

/** Serializing histograms takes a millisecond. */
const COUNTS_INTERVAL = 200;

export async function runLoadThread(data: LoadThreadData, port: LoadThreadPort): Promise<void> {
  const { number, access, streams, settings } = data;
  const { open, pool } = await attach(access);
  const ledger = data.ledger && new Ledger(data.ledger, settings);
  const appenders = await producersOf([...streams.keys()], settings.producers, ledger, (stream) =>
    open(streams.get(stream) as string),
  );
  const maker = makerOf(settings, settings.records === 'file' ? await recordsOfParts(partsFrom(port)) : undefined);
  const sender = new Sender({ ...settings, number, appenders, maker });
  const controller = new AbortController();
  port.onOrder((order) => {
    if (order.type === 'stop') controller.abort();
    if (order.type === 'close') void pool?.close().then(() => port.send({ type: 'done' }));
    if (order.type === 'open') {
      void pool?.open(order.count, controller.signal).then((refusal) => port.send({ type: 'done', refusal }));
    }
    if (order.type !== 'run') return;
    const timer = setInterval(() => sendCounts(sender, port), COUNTS_INTERVAL);
    void sender.run(order.phase, order.start, controller.signal).then(() => {
      clearInterval(timer);
      sendCounts(sender, port);
      port.send({ type: 'done' });
    });
  });
  port.send({ type: 'ready' });
}

interface Attached {
  readonly open: (stream: string) => Promise<Appender>;
  readonly pool?: ConnectionPool;
}

async function attach(access: ThreadAccess): Promise<Attached> {
  if ('url' in access) {
    const server = new ServerTarget(new ConnectionPool(access));
    return { open: async (stream) => server.appender(stream), pool: server.connections };
  }
  const producer = await attachProducer(access.handle);
  return { open: async (stream) => appending(await producer.stream(stream)) };
}

function partsFrom(port: LoadThreadPort): () => Promise<PayloadPart> {
  let deliver: (part: PayloadPart | Error) => void;
  port.onOrder((order) => order.type === 'part' && deliver(order.part));
  return () =>
    new Promise((resolve, reject) => {
      deliver = (part) => (part instanceof Error ? reject(part) : resolve(part));
      port.send({ type: 'more' });
    });
}

function sendCounts(sender: Sender, port: LoadThreadPort): void {
  const { inFlight, unsent, held, utilization } = sender;
  const taken = sender.takeCounts();
  const counts = { ...taken, latency: taken.latency.serialize(), lateness: taken.lateness.serialize() };
  port.send({ type: 'counts', counts, state: { inFlight, unsent, held, utilization } });
}
