/** lmdb behind a service: the package puts the writes of one turn of the event loop into one transaction. */
import { join } from 'node:path';
import { headersOf } from '../messages.ts';
import { loadPackage } from '../packages.ts';
import type { ServiceStore } from './service.ts';

/** A value alone, or with its key and headers, in MessagePack. */
type Stored = string | [value: string, ...rest: unknown[]];
type Written = Promise<boolean> & { readonly flushed: PromiseLike<unknown> };

/** What is used of the package. */
interface Database {
  put(key: number, value: Stored | number): Written;
  ifNoExists(key: number, write: () => void): Written;
  getRange(range: { start: number; end: number; reverse?: boolean; limit?: number }): Iterable<{ value: Stored }>;
  close(): Promise<void>;
}

const STREAM_SPAN = 2 ** 30;

const keyOf = (stream: number, sequence: number): number => stream * STREAM_SPAN + sequence + 1;
/** Holds the publisher's last id. These keys are adjacent, so updating them touches few pages. */
const entryOf = (stream: number): number => -1 - stream;
const valueOf = ({ value }: { value: Stored }): string => (typeof value === 'string' ? value : value[0]);

export async function lmdbService(dir: string): Promise<ServiceStore<number>> {
  const { open } = loadPackage<{ open: (options: object) => Database }>('lmdb');
  const database = open({ path: join(dir, 'log.mdb'), separateFlushed: true });
  return {
    create: (stream) => database.put(entryOf(stream), 0).flushed,
    find: (stream) => stream,
    append: (stream, sequence, value) => database.put(keyOf(stream, sequence), value).flushed,
    async appendIfNext(stream, sequence, value) {
      const key = keyOf(stream, sequence);
      const written = database.ifNoExists(key, () => void database.put(key, value));
      if (!(await written)) throw new Error(`stream ${stream} already has record ${sequence}`);
      await written.flushed;
    },
    sender: (stream, publishes) => (sequence, message) => {
      if (publishes) void database.put(entryOf(stream), sequence + 1);
      return database.put(keyOf(stream, sequence), [message.value, message.key, headersOf(message)]).flushed;
    },
    read: (stream) => Array.from(database.getRange({ start: keyOf(stream, 0), end: keyOf(stream + 1, -1) }), valueOf),
    last(stream) {
      const range = { start: keyOf(stream + 1, -1), end: keyOf(stream, -1), reverse: true, limit: 1 };
      return Array.from(database.getRange(range), valueOf)[0];
    },
    flush: () => Promise.resolve(),
    close: () => database.close(),
  };
}
