/** Connects the trimming of a writable store to its readers, trackers, compaction and events. */
import type { Removals } from '../read/removals.ts';
import { Trimming } from './maintenance/trimming.ts';
import type { LocalParts, SharedParts } from './parts.ts';
import { tellTrim } from './store-events.ts';

/** Every commit may have brought more than retention keeps. */
export function trimmingOf(parts: LocalParts | SharedParts, removals: Removals): Trimming {
  const { announcer, coordinator, clock, clockTrust, background, shared, writer } = parts;
  const trimming = new Trimming({
    coordinator,
    clock,
    clockTrust,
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
  // Looking after all streams at each commit of each process is too much: there the janitors do.
  if (shared) return trimming;
  let requested: Promise<void> | undefined;
  writer.onCommitted = () => {
    const enforcement = trimming.enforce();
    // What fails now is tried again by the janitor.
    if (enforcement !== requested) enforcement.catch(background.task('housekeeping').failed);
    requested = enforcement;
  };
  return trimming;
}
