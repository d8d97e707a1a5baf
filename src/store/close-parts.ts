/** Closes the parts of a store in the order that they depend on each other. */
import { isMillraceError } from '../errors/millrace-error.ts';
import type { CallOrder } from '../stream/call-order.ts';
import { closeAll } from './closing.ts';
import type { Upkeep } from '../deletion/deletion.ts';
import type { StoreParts } from './parts.ts';
import type { StoreWriter } from './writer/store-writer.ts';

export function closeParts(parts: StoreParts, order: CallOrder, upkeep?: Upkeep): Promise<void> {
  const { writer, coordinator, objects, lock, closePool } = parts;
  // A disk that has failed is left alone; one that is only full needs what is deleted.
  const failure = writer?.lane.failure;
  const isSound = failure === undefined || isMillraceError(failure, 'ERR_MILLRACE_DISK_FULL');
  parts.replica?.departure.hurry();
  return closeAll([
    // First: the others may be waiting for the flush.
    async () => writer && closeWriter(parts, order, writer),
    async () => parts.replica?.departure.sendLast(),
    async () => upkeep?.stopCompaction(writer?.lane.failure),
    async () => {
      await Promise.all([upkeep?.janitor.stop(isSound), parts.journals?.stop(isSound)]);
    },
    async () => parts.replica?.departure.sendRest(),
    async () => closePool?.(),
    async () => parts.fileThread?.stop(),
    () => coordinator.close(),
    // After all upkeep: a successor that waits for this may use the same objects.
    async () => (parts.replica?.departure ?? parts.bystander)?.close(),
    () => objects.close(),
    async () => lock?.release(),
    () => parts.memory.close(writer?.unusedRings()),
  ]);
}

async function closeWriter(parts: StoreParts, order: CallOrder, writer: StoreWriter): Promise<void> {
  if (!order.isIdle) {
    // They may wait for room in the ring, and with a WAL closing does not wait for an outage to end.
    parts.wal?.flush.hurry();
    await order.settled();
  }
  const isSound = writer.lane.failure === undefined;
  await writer.close();
  if (isSound) await parts.endSession?.();
}
