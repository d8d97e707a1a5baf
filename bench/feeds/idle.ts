/** The CPU time of a process whose follower has read a record of every stream, and waits for more. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Comparison, type Job, openStore, openStreams, PREFIX, type Sample, sample, valueOf } from './scenario.ts';

export const FEW_STREAMS = 100;

async function waiting(job: Job, streams: number): Promise<Sample[]> {
  const writer = await openStore(job);
  const { nextPosition } = await (await writer.feed('orders', { prefix: PREFIX })).info();
  await Promise.all((await openStreams(writer, streams)).map((stream, at) => stream.append(valueOf(at))));
  await writer.close();
  const store = await openStore(job);
  const follower = (await store.feed('orders')).read({ from: nextPosition, follow: true });
  for (let read = 0; read < streams; read += 1) await follower.next();
  const next = follower.next();
  globalThis.gc?.();
  await sleep(1_000);
  const samples: Sample[] = [];
  while (samples.length < job.rounds) samples.push(await sample(() => sleep(1_000, 1)));
  await Promise.all([follower.return?.(), next]);
  await store.close();
  return samples;
}

export async function idle(job: Job): Promise<Comparison[]> {
  const baseline = await waiting(job, FEW_STREAMS);
  return [{ label: 'idle follower', baseline, measured: await waiting(job, job.streams) }];
}
