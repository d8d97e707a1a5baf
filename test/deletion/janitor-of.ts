import { Background } from '../../src/base/background.ts';
import { type Clock, SteadyTime } from '../../src/base/clock.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import type { ObjectStore } from '../../src/object/object-store.ts';
import { Collector } from '../../src/deletion/garbage/collector.ts';
import { Janitor } from '../../src/deletion/janitor.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { retentionOf } from '../support/retention.ts';

/** A janitor that gives every object its whole grace. */
export function janitorOf(
  coordinator: Coordinator,
  objects: ObjectStore,
  clock: Clock,
  timers = new SimulatedTime(),
  collector = new Collector(coordinator, objects),
): Janitor {
  const background = new Background(timers, timers);
  const { retention, trimming } = retentionOf(coordinator, clock);
  const time = new SteadyTime(clock);
  return new Janitor({ coordinator, objects, retention, trimming, time, collector, background, shared: false });
}
