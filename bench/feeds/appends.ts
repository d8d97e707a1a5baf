/** Appends to the same streams without a feed, in one, and beside one. */
import type { Store, Stream } from '../../src/index.ts';
import { inRounds } from '../rounds.ts';
import { type Comparison, type Job, openStore, openStreams, PREFIX, sample, valueOf } from './scenario.ts';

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
    await drive(store, call);
    const [baseline, inside, outside] = await inRounds(PREFIXES, job.rounds, async (prefix) => {
      if (prefix !== undefined) await store.feed('orders', { prefix });
      return sample(() => drive(store, call)).finally(() => store.deleteFeed('orders'));
    });
    comparisons.push({ label: `${call.name}, in a feed`, measured: inside, baseline });
    comparisons.push({ label: `${call.name}, outside it`, measured: outside, baseline });
  }
  await store.close();
  return comparisons;
}
