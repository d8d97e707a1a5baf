/** One timed run of a service behind HTTP. This process is the server. */
import { existsSync, readFileSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { KIB } from '../../../src/limits/limits.ts';
import type { Values } from '../../workload.ts';
import type { PeerJob } from '../job.ts';
import { realMessages } from '../messages.ts';
import type { Peer } from '../peer.ts';
import { processorSeconds } from '../processor.ts';
import { type Handler, Service } from '../services/handlers.ts';
import type { ServiceName } from '../services/service.ts';
import { HandlerServer } from './server.ts';
import { startWrk } from './wrk.ts';

const WARM_UP_SECONDS = 2;

/** Without `openService`, the server stores nothing. Costs include a final flush. What is unknown is `NaN`. */
export async function measureHttp(
  { openService, preallocate }: Peer,
  name: ServiceName,
  job: Pick<PeerJob, 'dir' | 'streams' | 'window' | 'seconds'>,
): Promise<Values> {
  const server = new HandlerServer();
  const port = await server.listen();
  // A later fork would cost the engine a fault for each page of its memory.
  const warmUp = startWrk(port, job.window, Math.min(WARM_UP_SECONDS, job.seconds));
  const sample = startWrk(port, job.window, job.seconds);
  await preallocate?.(job.dir);
  const store = await openService?.(job.dir);
  const service = store === undefined ? undefined : new Service(store, realMessages());
  const handlers = (await service?.prepare(name, job)) ?? new Array<Handler>(job.window).fill(answerByTurn());
  await server.serve(handlers, warmUp);
  await store?.flush();

  const flushCount = (): number => store?.flushCount?.() ?? NaN;
  const before = { flushes: flushCount(), bytes: writtenBytes(), processor: processorSeconds({}) };
  const { requests, seconds, p99 } = await server.serve(handlers, sample);
  const flushes = flushCount() - before.flushes;
  await store?.flush();
  const values = {
    rate: requests / seconds,
    'CPU time per operation': ((processorSeconds({}) - before.processor) * 1e6) / requests,
    p99,
    'written per operation': (writtenBytes() - before.bytes) / requests,
    flushes,
    'peak memory': process.resourceUsage().maxRSS * KIB,
    duration: seconds,
  };
  server.close();
  await service?.verify();
  await store?.close();
  return values;
}

/**
 * The requests of one turn of the event loop are answered together, as after a commit. Answering each at once is slower
 * than storing it, because every answer then has to wake the client.
 */
export function answerByTurn(): Handler {
  let turn: Promise<void> | undefined;
  return () => (turn ??= nextTurn().then(() => (turn = undefined)));
}

/** To storage, by all threads. Sockets do not count. */
function writtenBytes(): number {
  const path = '/proc/self/io';
  return existsSync(path) ? Number(/^write_bytes: (\d+)/m.exec(readFileSync(path, 'utf8'))?.[1]) : NaN;
}
