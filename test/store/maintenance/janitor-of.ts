import { Background } from '../../../src/base/background.ts';
import type { SteadyTime } from '../../../src/base/clock.ts';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import type { ObjectStore } from '../../../src/object/object-store.ts';
import { Collector } from '../../../src/store/maintenance/collector.ts';
import { Janitor } from '../../../src/store/maintenance/janitor.ts';
import type { Trimming } from '../../../src/store/maintenance/trimming.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';

/** A janitor that gives every object its whole grace. */
export function janitorOf(
  coordinator: Coordinator,
  objects: ObjectStore,
  trimming: Trimming,
  time: SteadyTime,
  timers = new SimulatedTime(),
  collector = new Collector(coordinator, objects),
): Janitor {
  const background = new Background(timers, timers);
  return new Janitor({ coordinator, objects, trimming, time, collector, background, shared: false });
}
