/** What is still stored although its deletion deadline has passed. */
import { Slicer } from '../../base/slices.ts';
import { deadlineOf } from '../../compaction/view/deadlines.ts';
import type { CompactionSettings } from '../../compaction/common/settings.ts';
import { ViewLoader } from '../../compaction/view/view-loader.ts';
import { describeStreams, expiredPrefixes, type RecordSource } from './retained.ts';

const STREAMS_AT_ONCE = 1024;
const STREAM_WORK = 16;

/** The size of the segments that may hold such records. Of expired records not yet trimmed, the oldest segment. */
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
  const [expired, slicer] = [new Set<string>(), new Slicer()];
  const due = await coordinator.dueStreams('records');
  for (let from = 0; from < due.length; from += STREAMS_AT_ONCE) {
    for (const { streamId, config } of await describeStreams(coordinator, due.slice(from, from + STREAMS_AT_ONCE))) {
      await slicer.spend(STREAM_WORK);
      const life = (config.retention.maxAge ?? Infinity) + (config.deletionDeadline ?? Infinity);
      if (life === Infinity) continue;
      try {
        for await (const { objectKey } of expiredPrefixes(source, streamId, now - life, now)) expired.add(objectKey);
      } catch {
        // A segment that cannot be read is reported as a problem.
      }
    }
  }
  return expired;
}
