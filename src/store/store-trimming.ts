/** Connects the trimming of a writable store to its readers, trackers, compaction and events. */
import type { Removals } from '../read/removals.ts';
import { Trimming } from '../deletion/retention/trimming.ts';
import type { LocalParts, SharedParts } from './parts.ts';
import { tellTrim } from './store-events.ts';

export function trimmingOf(parts: LocalParts | SharedParts, removals: Removals): Trimming {
  const { announcer, coordinator, shared, writer } = parts;
  return new Trimming({
    coordinator,
    hasTruncations: (streamId) => writer.lane.memtable.hasTruncations(streamId),
    trimmed: async (streamId, firstOffset, moved) => {
      if (moved) {
        removals.happened(streamId);
        parts.followers.wake(streamId);
      }
      if (moved && !shared) parts.compaction.nudge();
      await writer.trackers.trimmed(streamId, firstOffset);
      if (moved && announcer.isHeard('trim')) await tellTrim(announcer, coordinator, streamId, firstOffset);
    },
  });
}
