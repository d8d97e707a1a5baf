/** Closes the parts of a store in the order that they depend on each other. */
import { isMillraceError } from '../errors/millrace-error.ts';
import type { CallOrder } from '../stream/call-order.ts';
import { closeAll } from './closing.ts';
import type { StoreParts } from './parts.ts';
import type { WritingSide } from './writing-side.ts';

export function closeParts(parts: StoreParts, order: CallOrder, writing?: WritingSide): Promise<void> {
  const { writer, deletion, replica, bystander, closePool, fileThread, lock } = writing ?? {};
  // A disk that has failed is left alone; one that is only full needs what is deleted.
  const failure = writer?.lane.failure;
  const isSound = failure === undefined || isMillraceError(failure, 'ERR_MILLRACE_DISK_FULL');
  replica?.departure.hurry();
  return closeAll([
    // First: the others may be waiting for the flush.
    async () => writing && closeWriter(writing, order),
    async () => replica?.departure.sendLast(),
    async () => deletion?.stopCompaction(writer?.lane.failure),
    async () => deletion?.stopHousekeeping(isSound),
    async () => replica?.departure.sendRest(),
    async () => closePool?.(),
    async () => fileThread?.stop(),
    () => parts.coordinator.close(),
    // After all upkeep: a successor that waits for this may use the same objects.
    async () => (replica?.departure ?? bystander)?.close(),
    () => parts.objects.close(),
    async () => lock?.release(),
    () => parts.memory.close(writer?.unusedRings()),
  ]);
}

async function closeWriter({ writer, wal, endSession }: WritingSide, order: CallOrder): Promise<void> {
  if (!order.isIdle) {
    // They may wait for room in the ring, and with a WAL closing does not wait for an outage to end.
    wal?.flush.hurry();
    await order.settled();
  }
  const isSound = writer.lane.failure === undefined;
  await writer.close();
  if (isSound) await endSession?.();
}
