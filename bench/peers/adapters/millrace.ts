/**
 * millrace itself: with a promise for each record, and with a promise for each group. A build is loaded on demand, so
 * that no process pays in memory for one that it does not run.
 */
import { setMaxListeners } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Millrace from '../../../src/index.ts';
import { QUEUED_BYTES_DEFAULT } from '../../../src/limits/limits.ts';
import { diskBytes } from '../disk.ts';
import { headersOf, type Message, PUBLISHER, type Shape } from '../messages.ts';
import { AGAINST, type Peer, type PeerLog, type PeerOptions, type PeerWriter } from '../peer.ts';
import { millraceService } from '../services/millrace.ts';
import { CHECKOUT, entryIn } from '../../paths.ts';

const GUARANTEE = 'on disk: the WAL is synced';

export const millrace: Peer = {
  name: 'millrace',
  packages: [],
  guarantee: `${GUARANTEE}; one promise per record`,
  durable: true,
  groups: 1,
  reads: true,
  conditions: true,
  ...buildIn(CHECKOUT, appendEach),
  openText: textIn(CHECKOUT),
  ...servicesIn(CHECKOUT),
};

export const millraceMany: Peer = {
  name: 'millrace appendMany',
  packages: [],
  guarantee: `${GUARANTEE}; one promise per group, like most peers`,
  durable: true,
  groups: 2,
  reads: false,
  streamsMax: 1,
  ...buildIn(CHECKOUT, appendGroup),
};

/** The build in another checkout, with a promise for each record. */
export function millraceIn(checkout: string): Peer {
  return {
    ...millrace,
    name: AGAINST,
    ...buildIn(checkout, appendEach),
    openText: textIn(checkout),
    ...servicesIn(checkout),
  };
}

/** Default options, unless the window comes near the queue's limit: all of it waits while the ring is full. */
export function openOptions({
  dir,
  window,
  recordBytes,
}: Pick<PeerOptions, 'dir' | 'window' | 'recordBytes'>): Millrace.OpenOptions {
  const maxQueuedBytes = 2 * window * recordBytes;
  return maxQueuedBytes > QUEUED_BYTES_DEFAULT ? { dir, wal: { maxQueuedBytes } } : { dir };
}

type Append = (streams: readonly Millrace.Stream[], options: PeerOptions) => PeerLog['append'];

function buildIn(checkout: string, append: Append): Pick<Peer, 'load' | 'open'> {
  return { load: () => load(checkout), open: (options) => openStore(checkout, options, append) };
}

function servicesIn(checkout: string): Pick<Peer, 'openStore' | 'openService' | 'preallocate' | 'telemetry' | 'logs'> {
  const open = async (dir: string): Promise<Millrace.Store> => (await load(checkout)).open({ dir });
  const ifItHas = (example: string): string | undefined =>
    existsSync(join(checkout, 'examples', example)) ? checkout : undefined;
  return {
    openStore: open,
    telemetry: ifItHas('telemetry'),
    logs: ifItHas('logs'),
    openService: async (dir) => millraceService(await open(dir)),
    preallocate: async (dir) => (await (await load(checkout)).open({ dir, wal: { preallocate: true } })).close(),
  };
}

function load(checkout: string): Promise<typeof Millrace> {
  return import(pathToFileURL(entryIn(checkout)).href) as Promise<typeof Millrace>;
}

async function openStreams(
  checkout: string,
  options: PeerOptions,
): Promise<{ store: Millrace.Store; streams: Millrace.Stream[] }> {
  const store = await (await load(checkout)).open(openOptions(options));
  const names = Array.from({ length: options.streams }, (_, index) => `stream-${index}`);
  return { store, streams: await Promise.all(names.map((name) => store.stream(name))) };
}

async function openStore(checkout: string, options: PeerOptions, append: Append): Promise<PeerLog> {
  const { store, streams } = await openStreams(checkout, options);
  const first = streams[0]!;
  const closing = new AbortController();
  const follow = async (stream: number, visit: (stream: number, value: Uint8Array) => void): Promise<void> => {
    for await (const batch of streams[stream]!.readBatches({ follow: true, signal: closing.signal })) {
      for (let index = 0; index < batch.length; index += 1) visit(stream, batch.record(index).value!);
    }
  };
  return {
    append: (options.conditional === true ? appendExpected : append)(streams, options),
    walBytes: () => walBytes(options),
    count: async () => (await first.info()).nextOffset,
    get: async (index) => (await first.get(index))?.value ?? undefined,
    scan: async (visit) => {
      for await (const batch of first.readBatches()) {
        for (let index = 0; index < batch.length; index += 1) visit(batch.record(index).value!);
      }
    },
    reservedBytes: () => reservedBytes(options.dir),
    compact: () => store.flush().then(() => store.compact({ force: true })),
    follow: (visit) => {
      setMaxListeners(0, closing.signal);
      for (const stream of streams.keys())
        follow(stream, visit).catch((error: unknown) => closing.signal.aborted || options.failed(error));
    },
    close: () => {
      closing.abort();
      return store.close();
    },
  };
}

/** The disk space of a store that holds no record at rest. */
export function reservedBytes(dir: string): number {
  return walBytes({ dir }) + statSync(join(dir, 'RESERVE')).size;
}

function walBytes({ dir }: Pick<PeerOptions, 'dir'>): number {
  return diskBytes(join(dir, 'wal'));
}

function appendEach(streams: readonly Millrace.Stream[], { acknowledged, failed }: PeerOptions): PeerLog['append'] {
  const done = (): void => {
    acknowledged(1);
  };
  return (values, firstStream) => {
    for (let index = 0; index < values.length; index += 1) {
      streams[(firstStream + index) % streams.length]!.append(values[index]!).then(done, failed);
    }
  };
}

function appendExpected(streams: readonly Millrace.Stream[], { acknowledged, failed }: PeerOptions): PeerLog['append'] {
  const next = new Array<number>(streams.length).fill(0);
  const done = (): void => {
    acknowledged(1);
  };
  return (values, firstStream) => {
    for (let index = 0; index < values.length; index += 1) {
      const stream = (firstStream + index) % streams.length;
      streams[stream]!.append(values[index]!, { expectedOffset: next[stream]!++ }).then(done, failed);
    }
  };
}

function appendGroup(streams: readonly Millrace.Stream[], { acknowledged, failed }: PeerOptions): PeerLog['append'] {
  return (values) => {
    streams[0]!.appendMany(values).then(() => {
      acknowledged(values.length);
    }, failed);
  };
}

function textIn(checkout: string): (options: PeerOptions, shape: Shape) => Promise<PeerWriter<Message>> {
  return async (options, shape) => {
    const { acknowledged, failed } = options;
    const { store, streams } = await openStreams(checkout, options);
    const send = senderOf(shape, streams[0]!);
    const done = (): void => {
      acknowledged(1);
    };
    return {
      append: (messages, firstStream) => {
        for (let index = 0; index < messages.length; index += 1) {
          send(messages[index]!, streams[(firstStream + index) % streams.length]!).then(done, failed);
        }
      },
      walBytes: () => walBytes(options),
      close: () => store.close(),
    };
  };
}

function senderOf(
  shape: Shape,
  first: Millrace.Stream,
): (message: Message, stream: Millrace.Stream) => Promise<unknown> {
  switch (shape) {
    case 'alone':
      return ({ value }, stream) => stream.append(value);
    case 'key':
      return ({ value, key }, stream) => stream.append(value, { key });
    case 'headers':
      return (message, stream) => stream.append(message.value, { key: message.key, headers: headersOf(message) });
    case 'publisher': {
      const publisher = first.publisher(PUBLISHER);
      let lastId = 0;
      return ({ value }) => publisher.append(++lastId, value);
    }
  }
}
