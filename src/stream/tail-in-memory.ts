/** Reads the unflushed records of streams from the memtables of their lanes. */
import type { Memtable } from '../memtable/memtable.ts';
import type { Truncations } from '../read/truncations.ts';
import type { StreamTail } from './tail.ts';

/** Frames that are in no segment, and how far they are durable. */
export interface UnflushedMemory {
  readonly memtable: Memtable;
  readonly durableEnd: number;
}

/** Where the unflushed frames of a stream lie, if it may have any. */
type MemoryOf = (streamId: number) => UnflushedMemory | undefined;

/** What a WAL adds to the manifest, whether this process writes it or follows it. */
export function tailInMemory(
  memoryOf: MemoryOf,
  truncations: Truncations,
): Pick<StreamTail, 'unflushed' | 'unflushedTotals' | 'durableNextOffset'> {
  return {
    unflushed: {
      firstOffset: (streamId) => memoryOf(streamId)?.memtable.firstOffset(streamId),
      voidFrom: (streamId, storedEpoch) => truncations.voidFrom(streamId, storedEpoch),
      truncations: (streamId, since) => truncations.since(streamId, since),
      read: (streamId, offset, maxBytes) => {
        const lane = memoryOf(streamId);
        return lane?.memtable.read(streamId, offset, lane.durableEnd, maxBytes);
      },
      visit: (streamId, from, to, visitor) => {
        const lane = memoryOf(streamId);
        lane?.memtable.visit(streamId, from, to, lane.durableEnd, visitor);
      },
      readBefore: (streamId, end, maxBytes) => {
        const lane = memoryOf(streamId);
        return lane?.memtable.readBefore(streamId, end, lane.durableEnd, maxBytes);
      },
    },
    unflushedTotals: (streamId, stored) => {
      const lane = memoryOf(streamId);
      const totals = lane?.memtable.totals(streamId, stored, lane.durableEnd) ?? { records: 0, userBytes: 0 };
      return { ...totals, voidFrom: truncations.voidFrom(streamId, stored.epoch) };
    },
    durableNextOffset: (streamId, stored) => {
      const lane = memoryOf(streamId);
      const inMemory = lane?.memtable.durableNextOffset(streamId, lane.durableEnd);
      const end = inMemory ?? Math.min(stored.nextOffset, truncations.voidFrom(streamId, stored.epoch));
      return Math.max(end, stored.firstOffset);
    },
  };
}
