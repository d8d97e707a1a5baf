/** One timed run of a service. */
import { KIB } from '../../../src/limits/limits.ts';
import { type FastClock, untilIdle } from '../../fast-clock.ts';
import type { Values } from '../../workload.ts';
import { realMessages } from '../messages.ts';
import { processorSeconds } from '../processor.ts';
import type { RunLength } from '../run-length.ts';
import { Service, type ServiceLoad } from './handlers.ts';
import type { ServiceName, ServiceStore } from './service.ts';

const WARM_UP_SHARE = 0.1;
const READING_INTERVAL = 10_000;

/** A closed loop: each handler takes its next request when its write is acknowledged. */
export async function measureService(
  store: ServiceStore,
  name: ServiceName,
  load: ServiceLoad & RunLength,
): Promise<Values> {
  const service = new Service(store, realMessages());
  const handlers = await service.prepare(name, load);
  const serve = async (share: number): Promise<void> => {
    let end = service.operations + load.records * share;
    const deadline = performance.now() + load.seconds * share * 1_000;
    const loops = handlers.map(async (handler, index) => {
      while (service.operations < end) {
        await handler();
        // Reading the clock for every request would cost as much as some appends.
        if (index === 0 && performance.now() > deadline) end = 0;
      }
    });
    await Promise.all(loops);
  };
  await serve(WARM_UP_SHARE);
  await store.flush();
  return measured(store, service, () => serve(1));
}

/** The devices are spread evenly over each round, and `window` of them report at the same moment. */
export async function measureTrickle(
  store: ServiceStore,
  clock: FastClock,
  load: ServiceLoad & RunLength,
): Promise<Values> {
  const service = new Service(store, realMessages());
  const handlers = await service.prepare('trickle', load);
  return measured(store, service, async () => {
    while (service.operations < load.records) {
      await Promise.all(handlers.map((handler) => handler()));
      await clock.advance((READING_INTERVAL * load.window) / load.streams);
      if (service.operations % load.streams === 0) await untilIdle();
    }
  });
}

/** CPU time and memory include a final flush, so that an engine gains nothing by putting work off. */
async function measured(store: ServiceStore, service: Service, work: () => Promise<void>): Promise<Values> {
  const before = { operations: service.operations, processor: processorSeconds({}), time: performance.now() };
  await work();
  const duration = (performance.now() - before.time) / 1_000;
  await store.flush();
  const processor = processorSeconds({}) - before.processor;
  const peakBytes = process.resourceUsage().maxRSS * KIB;
  const operations = service.operations - before.operations;
  await service.verify();
  await store.close();
  return {
    rate: operations / duration,
    'CPU time per operation': (processor * 1e6) / operations,
    'peak memory': peakBytes,
    operations,
    duration,
  };
}
