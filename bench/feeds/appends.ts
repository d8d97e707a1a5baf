/** Appends to the same streams without a feed, in one, and beside one. */
import type { Store, Stream } from '../../src/index.ts';
import { type Comparison, type Job, openStore, openStreams, PREFIX, type Sample, sample, valueOf } from './scenario.ts';

const DURATION = 700;
const RECORDS_IN_FLIGHT = 4_000;
const PREFIXES = [undefined, PREFIX, 'other-'] as const;

interface Call {
  readonly name: string;
  readonly records: number;
  readonly make: () => Promise<unknown>;
}

function callsOf(store: Store, streams: readonly Stream[]): Call[] {
  let [turn, event] = [0, 0];
  const stream = (): Stream => streams[turn++ % streams.length]!;
  const value = (): Buffer => valueOf(event++);
  const tens = Array.from({ length: 4_093 }, () => Array.from({ length: 10 }, value));
  return [
    { name: 'append', records: 1, make: () => stream().append(value()) },
    { name: 'appendMany', records: 10, make: () => stream().appendMany(tens[turn % tens.length]!) },
    {
      name: 'batch',
      records: 2,
      make: () => store.batch().append(stream(), [value()]).append(stream(), [value()]).commit(),
    },
  ];
}

async function drive(store: Store, { records, make }: Call): Promise<number> {
  let [done, isOver] = [0, false];
  setTimeout(() => (isOver = true), DURATION);
  const write = async (): Promise<void> => {
    for (; !isOver; done += records) await make();
  };
  await Promise.all(Array.from({ length: RECORDS_IN_FLIGHT / records }, write));
  await store.flush();
  return done;
}

export async function appends(job: Job): Promise<Comparison[]> {
  const store = await openStore(job);
  // A merge would run during a later sample than the one that caused it.
  store.pauseCompaction();
  const comparisons: Comparison[] = [];
  for (const call of callsOf(store, await openStreams(store, job.streams))) {
    const samples: [Sample[], Sample[], Sample[]] = [[], [], []];
    await drive(store, call);
    for (let turn = 0; turn < 3 * job.rounds; turn += 1) {
      const side = (turn + Math.floor(turn / 3)) % 3;
      const prefix = PREFIXES[side];
      if (prefix !== undefined) await store.feed('orders', { prefix });
      samples[side]!.push(await sample(() => drive(store, call)));
      await store.deleteFeed('orders');
    }
    const [baseline, inside, outside] = samples;
    comparisons.push({ label: `${call.name}, in a feed`, measured: inside, baseline });
    comparisons.push({ label: `${call.name}, outside it`, measured: outside, baseline });
  }
  await store.close();
  return comparisons;
}
