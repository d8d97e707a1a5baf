/** lmdb: a B+tree in a memory map, written by copy on write; transactions are batched on a thread of its own. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { headersOf, type Message, type Shape } from '../messages.ts';
import { loadPackage } from '../packages.ts';
import type { Peer, PeerOptions, PeerWriter } from '../peer.ts';
import { lmdbService } from '../services/lmdb.ts';

/** What is used of the package. */
interface Lmdb {
  readonly open: (options: {
    path: string;
    encoding: 'binary' | 'string' | 'msgpack';
    separateFlushed: boolean;
  }) => Database;
}

interface Database {
  put(key: number, value: unknown): Promise<boolean> & { readonly flushed: PromiseLike<unknown> };
  getBinary(key: number): Buffer | undefined;
  getRange(range: { start: number; end: number }): Iterable<{ value: Buffer }>;
  getKeysCount(range: { start: number; end: number }): number;
  backup(path: string, compact: boolean): Promise<void>;
  close(): Promise<void>;
}

/** Keys are numbers: the stream in the upper bits, the record's index below. */
const STREAM_SPAN = 2 ** 40;
const LAST_ID_KEY = -1;

export const lmdb: Peer = {
  name: 'lmdb',
  packages: ['lmdb'],
  guarantee: 'on disk: `flushed` of the transaction (the promise from put resolves before the sync)',
  durable: true,
  groups: 2,
  reads: true,
  openText,
  openService: lmdbService,
  open: async ({ dir, streams, acknowledged, failed }) => {
    const { open } = loadPackage<Lmdb>('lmdb');
    const database = open({ path: join(dir, 'log.mdb'), encoding: 'binary', separateFlushed: true });
    // The package notes in it what it was asked for, so that no range serves two questions.
    const all = (): { start: number; end: number } => ({ start: 0, end: STREAM_SPAN });
    const next = new Array<number>(streams).fill(0);
    next[0] = database.getKeysCount(all());
    return {
      append: (values, firstStream) => {
        let last: PromiseLike<unknown> | undefined;
        for (let index = 0; index < values.length; index += 1) {
          const stream = (firstStream + index) % streams;
          last = database.put(stream * STREAM_SPAN + next[stream]!++, values[index]!).flushed;
        }
        // Transactions are flushed in order: the last put of the group answers for all.
        last?.then(() => {
          acknowledged(values.length);
        }, failed);
      },
      count: async () => database.getKeysCount(all()),
      get: (index) => database.getBinary(index),
      scan: async (visit) => {
        for (const { value } of database.getRange(all())) visit(value);
      },
      range: (stream, from, to, visit) => {
        const start = stream * STREAM_SPAN;
        for (const { value } of database.getRange({ start: start + from, end: start + to })) visit(value);
      },
      // The file never shrinks, so a copy without the free pages takes its place.
      compact: () => database.backup(join(dir, 'compact.mdb'), true).then(() => rm(join(dir, 'log.mdb'))),
      close: () => database.close(),
    };
  },
};

/** A record with several fields is an array in MessagePack, the package's default encoding. */
async function openText(
  { dir, streams, acknowledged, failed }: PeerOptions,
  shape: Shape,
): Promise<PeerWriter<Message>> {
  const encoding = shape === 'key' || shape === 'headers' ? 'msgpack' : 'string';
  const database = loadPackage<Lmdb>('lmdb').open({ path: join(dir, 'log.mdb'), encoding, separateFlushed: true });
  const next = new Array<number>(streams).fill(0);
  return {
    append: (messages, firstStream) => {
      let last: PromiseLike<unknown> | undefined;
      for (let index = 0; index < messages.length; index += 1) {
        const stream = (firstStream + index) % streams;
        last = database.put(stream * STREAM_SPAN + next[stream]!++, stored(messages[index]!, shape)).flushed;
      }
      // Puts of one turn share a transaction. The key sorts before the records, which keep going to the tree's end.
      if (shape === 'publisher') last = database.put(LAST_ID_KEY, String(next[0])).flushed;
      last?.then(() => {
        acknowledged(messages.length);
      }, failed);
    },
    close: () => database.close(),
  };
}

function stored(message: Message, shape: Shape): unknown {
  if (shape === 'headers') return [message.value, message.key, headersOf(message)];
  return shape === 'key' ? [message.value, message.key] : message.value;
}
