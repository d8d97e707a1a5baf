/** The streams of a read-only store with a WAL: what the manifest has, and what the writer's WAL adds to it. */
import type { UnflushedRecords } from '../../read/cursor.ts';
import type { StreamState, StreamTail } from '../../stream/tail.ts';
import type { FollowedStreams } from './followed-streams.ts';

/** `committed` answers everything that concerns writing. */
export function followedTail(committed: StreamTail, streams: FollowedStreams): StreamTail {
  const { truncations } = streams;
  return {
    ...committed,
    unflushed: unflushedRecords(streams),
    unflushedTotals: (streamId, stored) => {
      const lane = streams.laneOf(streamId);
      const totals = lane?.memtable.totals(streamId, stored, lane.durableEnd) ?? { records: 0, userBytes: 0 };
      return { ...totals, voidFrom: truncations.voidFrom(streamId, stored.epoch) };
    },
    durableNextOffset: (streamId, stored) => {
      const lane = streams.laneOf(streamId);
      const inMemory = lane?.memtable.durableNextOffset(streamId, lane.durableEnd);
      const end = inMemory ?? Math.min(stored.nextOffset, truncations.voidFrom(streamId, stored.epoch));
      return Math.max(end, stored.firstOffset);
    },
    unflushedTracking: (streamId) => streams.laneOf(streamId)?.tracking(streamId) ?? [],
    assignedEnd: ({ streamId }: StreamState) => ({
      nextOffset: -1,
      get epoch() {
        return streams.epochOf(streamId);
      },
    }),
    released: (streamId) => streams.release(streamId),
  };
}

function unflushedRecords(streams: FollowedStreams): UnflushedRecords {
  return {
    firstOffset: (streamId) => streams.laneOf(streamId)?.memtable.firstOffset(streamId),
    voidFrom: (streamId, storedEpoch) => streams.truncations.voidFrom(streamId, storedEpoch),
    truncations: (streamId, since) => {
      streams.use(streamId);
      return streams.truncations.since(streamId, since);
    },
    read: (streamId, offset, maxBytes) => {
      const lane = streams.laneOf(streamId);
      return lane?.memtable.read(streamId, offset, lane.durableEnd, maxBytes);
    },
    visit: (streamId, from, to, visitor) => {
      const lane = streams.laneOf(streamId);
      lane?.memtable.visit(streamId, from, to, lane.durableEnd, visitor);
    },
    readBefore: (streamId, end, maxBytes) => {
      const lane = streams.laneOf(streamId);
      return lane?.memtable.readBefore(streamId, end, lane.durableEnd, maxBytes);
    },
  };
}
