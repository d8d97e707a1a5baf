/** The golden store of `millrace/consume`: the consumers of a stream and of a feed, stopped while records wait. */
import { type Feed, open, type Stream, type StreamRecord } from '../../src/index.ts';
import { type Attempt, consume } from '../../src/products/consume/index.ts';
import { until } from '../support/child-processes.ts';
import { numbered, SMALL_WAL } from '../support/test-store.ts';

const timestamp = 1_700_000_000_000;

/** A key with trees of three sizes, a copy in two pieces, a header, and a record without a key. */
export const WAITING = [
  ...[...numbered(10), 'large '.repeat(6_000)].map((value) => ({ key: 'a', value, timestamp, headers: [] })),
  { key: null, value: 'alone', timestamp, headers: [['trace', 'abc'] as const] },
];

/** The first record of each queue fails twice, and is in its third attempt at the stop. */
async function leaveWaiting(source: Stream | Feed, queues: number, waiting: number): Promise<void> {
  const stop = new AbortController();
  let running = 0;
  const handler = async ({ value }: StreamRecord, { attempt, signal }: Attempt): Promise<void> => {
    if (String(value) === 'handled') return;
    if (attempt === 3 && String(value) !== 'dead') {
      running += 1;
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    }
    throw new Error('refused');
  };
  const ended = consume(source, 'c', handler, { concurrency: 4, attempts: 3, backoff: () => 1, signal: stop.signal });
  await until('the wait', async () => running === queues && (await source.offsets())[0]?.waiting === waiting);
  stop.abort();
  await ended;
}

export async function makeConsumers(dir: string): Promise<void> {
  const store = await open({ dir, wal: SMALL_WAL, compaction: false });
  const [feed, stream] = [await store.feed('f', { prefix: 's' }), await store.stream('s')];
  await stream.appendMany([{ key: 'a', value: 'handled' }, { key: 'a', value: 'dead' }, ...WAITING]);
  await (await store.stream('secret', { ifNew: { deletionDeadline: 3_600_000 } })).append('not copied');
  await leaveWaiting(stream, 2, WAITING.length);
  await leaveWaiting(feed, 2, WAITING.length + 1);
  // Only the copies are left.
  await stream.trim(2 + WAITING.length);
  await store.close();
}
