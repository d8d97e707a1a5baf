/** What is still stored although its deletion deadline has passed. */
import { deadlineOf } from '../../compaction/deadlines.ts';
import type { CompactionSettings } from '../../compaction/settings.ts';
import { ViewLoader } from '../../compaction/view-loader.ts';
import { describeStreams, expiredPrefix, type RecordSource } from './retained.ts';

/** The size of the segments that may hold such records. Of expired records not yet trimmed, the oldest segment. */
export async function overdueBytes(source: RecordSource, settings: CompactionSettings): Promise<number> {
  const { coordinator, segments } = source;
  const { now, objects } = await new ViewLoader(coordinator, settings, (key) => segments.footer(key)).load(false, true);
  const expired = new Set<string>();
  for (const { streamId, config } of await describeStreams(coordinator, await coordinator.dueStreams('records'))) {
    const life = (config.retention.maxAge ?? Infinity) + (config.deletionDeadline ?? Infinity);
    if (life === Infinity) continue;
    // A segment that cannot be read is reported as a problem.
    const prefix = await expiredPrefix(source, streamId, now - life, now).catch(() => undefined);
    if (prefix !== undefined) expired.add(prefix.objectKey);
  }
  const garbage = await coordinator.listObjects({ state: 'deleting' });
  const overdue = [
    ...objects.filter((object) => deadlineOf(object) < now || expired.has(object.key)),
    ...garbage.filter(({ rewriteBy = Infinity }) => rewriteBy < now),
  ];
  return overdue.reduce((sum, { bytes }) => sum + bytes, 0);
}
