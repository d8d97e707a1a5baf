/** Options for stores that share one coordinator in memory, as processes share a database. */
import { SeededRandom } from '../../src/base/random.ts';
import { openEmbeddedCoordinator } from '../../src/coordinator/embedded-coordinator.ts';
import type { OpenOptions } from '../../src/index.ts';
import type { CoordinatorComponent } from '../../src/postgres.ts';
import { type Coordinator, coordinatorBehind, SimulatedDisk, UnreliableService } from '../../src/testing/index.ts';
import { asShared } from '../../src/testing/memory-coordinator.ts';

export async function sharedStores(
  maxQueuedBytes = 100_000,
): Promise<{ options: Partial<OpenOptions>; service: UnreliableService }> {
  const place = { fileSystem: new SimulatedDisk(), directory: '/manifest', storeId: new Uint8Array(16).fill(1) };
  const coordinator = await openEmbeddedCoordinator(place).then(asShared);
  const service = new UnreliableService(new SeededRandom(1), {});
  const options = {
    wal: false,
    compaction: false,
    diskless: { slots: 2, slotBytes: 64 * 1024, interval: 5, maxQueuedBytes },
    coordinator: { open: () => Promise.resolve(coordinatorBehind(coordinator, service)) },
  } as const;
  return { options, service };
}

/** The component's coordinator, with some of its methods replaced. */
export function overriding(
  component: CoordinatorComponent,
  replace: (inner: Coordinator) => Partial<Coordinator>,
): CoordinatorComponent {
  return {
    async open(...given) {
      const inner = await component.open(...given);
      return { ...inner, ...replace(inner) };
    },
  };
}
