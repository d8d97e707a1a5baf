/** The side of a store that a read-only one lacks: its writer, and the removal of data that runs beside it. */
import { Deletion, type DeletionParts } from '../deletion/deletion.ts';
import { Trimming } from '../deletion/retention/trimming.ts';
import type { Removals } from '../read/removals.ts';
import type { StoreParts, WritingParts } from './parts.ts';
import { tellTrim } from './store-events.ts';

export interface WritingSide extends WritingParts {
  readonly trimming: Trimming;
  readonly deletion: Deletion;
}

/** Connects the trims of a store to its readers, trackers, compaction and events. The caller starts `deletion`. */
export function writingSide(
  parts: StoreParts,
  writing: WritingParts,
  removals: Removals,
  store: Pick<DeletionParts, 'time' | 'consumers' | 'deleteEmptied'>,
): WritingSide {
  const { announcer, coordinator, shared } = parts;
  const { writer, compaction } = writing;
  const trimming = new Trimming({
    coordinator,
    hasTruncations: (streamId) => writer.lane.memtable.hasTruncations(streamId),
    trimmed: async (streamId, firstOffset, moved) => {
      if (moved) {
        removals.happened(streamId);
        parts.followers.wake(streamId);
      }
      if (moved && !shared) compaction.nudge();
      await writer.trackers.trimmed(streamId, firstOffset);
      if (moved && announcer.isHeard('trim')) await tellTrim(announcer, coordinator, streamId, firstOffset);
    },
  });
  return { ...writing, trimming, deletion: new Deletion({ ...parts, ...writing, ...store, trimming }) };
}
