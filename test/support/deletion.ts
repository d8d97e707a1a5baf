/** The schedule of deletion over a bare coordinator, for its housekeeping. */
import { Background } from '../../src/base/background.ts';
import { type Clock, SteadyTime } from '../../src/base/clock.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { Deletion, type DeletionParts } from '../../src/deletion/deletion.ts';
import { Collector } from '../../src/deletion/garbage/collector.ts';
import { ClockTrust } from '../../src/deletion/retention/clock-trust.ts';
import type { ObjectStore } from '../../src/object/object-store.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { retentionOf } from './retention.ts';

const nothing = (): Promise<void> => Promise.resolve();

/** It gives every object its whole grace, and has no segments to read, no consumers and no compaction. */
export function deletionOf(
  coordinator: Coordinator,
  objects: ObjectStore,
  clock: Clock,
  parts: Partial<DeletionParts> = {},
): Deletion {
  return new Deletion({
    coordinator,
    objects,
    segments: undefined as never,
    trimming: retentionOf(coordinator, clock).trimming,
    clockTrust: new ClockTrust(clock),
    deleteEmptied: nothing,
    background: new Background(clock, new SimulatedTime()),
    time: new SteadyTime(clock),
    collector: new Collector(coordinator, objects),
    shared: false,
    consumers: { areKnown: false, repair: nothing },
    room: { adjustReserve: nothing } as never,
    compaction: { reclaim: nothing } as never,
    ...parts,
  });
}
