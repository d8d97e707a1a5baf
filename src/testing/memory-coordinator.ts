/** The built-in coordinator on a disk in memory. */
import { type Clock, systemClock } from '../base/clock.ts';
import { systemRandom } from '../base/random.ts';
import type { Coordinator, CoordinatorTimes, SharedCoordinator } from '../coordinator/coordinator.ts';
import { openEmbeddedCoordinator } from '../coordinator/embedded-coordinator.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { OpenedCoordinator } from './coordinator/bench.ts';
import { SimulatedDisk } from './disk/simulated-disk.ts';

const STORE_ID_BYTES = 16;

/**
 * Opens a new, empty coordinator that keeps its state in memory and passes `coordinatorContract`. Use it to test a
 * wrapper, or to compare another coordinator with. By default it has the system's clock and the usual times.
 */
export function openMemoryCoordinator(
  clock: Clock = systemClock,
  times: Partial<CoordinatorTimes> = {},
): Promise<OpenedCoordinator> {
  const place = {
    fileSystem: new SimulatedDisk(),
    directory: '/manifest',
    storeId: systemRandom.bytes(STORE_ID_BYTES),
  };
  const open = async (): Promise<OpenedCoordinator> => {
    const coordinator = asShared(await openEmbeddedCoordinator({ ...place, clock, times }));
    return { coordinator, reopen: () => coordinator.close().then(open), dispose: () => coordinator.close() };
  };
  return open();
}

/** Lets an embedded coordinator serve shared stores. It holds no inline objects, and remembers no options. */
export function asShared<Inner extends Coordinator>(coordinator: Inner): Inner & SharedCoordinator {
  const refuseInline = async (): Promise<never> => {
    throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', 'inline objects need the coordinator of millrace/postgres');
  };
  return Object.assign(coordinator, {
    enableInline: refuseInline,
    reserveInline: refuseInline,
    inlineTotals: refuseInline,
    storedOptions: async () => '',
    storeOptions: async () => undefined,
  });
}
