/** Measures the data that is still stored although its deletion deadline has passed. */
import { Slicer } from '../base/slices.ts';
import { deadlineOf } from '../compaction/view/deadlines.ts';
import type { CompactionSettings } from '../compaction/common/settings.ts';
import { ViewLoader } from '../compaction/view/view-loader.ts';
import { pagesOfStreams } from '../coordinator/select-streams.ts';
import { expiredPrefixes, type RecordSource } from './retention/retained.ts';

const STREAM_WORK = 16;

/**
 * Returns the total size of the segments that may hold overdue records. If a stream has overdue records that have
 * expired but are not trimmed yet, only the oldest segment with such records counts.
 */
export async function overdueBytes(source: RecordSource, settings: CompactionSettings): Promise<number> {
  const { coordinator, segments } = source;
  const views = new ViewLoader(coordinator, settings, (key, keep) => segments.footer(key, keep), true);
  const { now, objects, shortestDeadline } = await views.load(false, true);
  const expired = shortestDeadline === Infinity ? new Set() : await expiredObjects(source, now);
  const garbage = await coordinator.listObjects({ state: 'deleting' });
  const overdue = [
    ...objects.filter((object) => deadlineOf(object) < now || expired.has(object.key)),
    ...garbage.filter(({ rewriteBy = Infinity }) => rewriteBy < now),
  ];
  return overdue.reduce((sum, { bytes }) => sum + bytes, 0);
}

async function expiredObjects(source: RecordSource, now: number): Promise<Set<string>> {
  const { coordinator } = source;
  const expired = new Set<string>();
  const slicer = new Slicer();
  for await (const page of pagesOfStreams(coordinator, await coordinator.dueStreams('records'))) {
    for (const { streamId, config } of page) {
      await slicer.spend(STREAM_WORK);
      const life = (config.retention.maxAge ?? Infinity) + (config.deletionDeadline ?? Infinity);
      if (life === Infinity) continue;
      try {
        for await (const { objectKey } of expiredPrefixes(source, streamId, now - life, now)) expired.add(objectKey);
      } catch {
        // The caller, `store.verify()`, reports unreadable segments itself, so this count just skips the stream.
      }
    }
  }
  return expired;
}
