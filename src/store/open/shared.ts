/** Assembles one of the writers of a shared store. It has no lock, no WAL and nothing to recover. */
import type { CompactionAgent } from '../../compaction/agent.ts';
import { DUMP_GRACE, graceOf } from '../../compaction/view/grace.ts';
import type { CoordinatorComponent } from '../../coordinator/component.ts';
import type { SharedCoordinator } from '../../coordinator/coordinator.ts';
import { InlineFlushes } from '../../flush/inline-flushes.ts';
import { closingOnFailure } from '../closing.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { JobContext } from '../config/job-context.ts';
import { keepsDumps, type Settings } from '../config/options.ts';
import { Collector } from '../../deletion/garbage/collector.ts';
import { isBlank } from '../ownership/foreign-segments.ts';
import { UNLIMITED_ROOM } from '../space/disk-room.ts';
import { Store } from '../store.ts';
import type { StoreWriter } from '../writer/store-writer.ts';
import { beginOpening, commonParts, sharedPaths, startJobs } from './common.ts';
import { guardedCoordinator } from './guarded-coordinator.ts';
import { admitWriter, type OpenedObjects, openObjects, refuseUsedLocation } from './open-objects.ts';
import { disklessWriter } from './open-writer.ts';
import { connect, keepOptions } from './stored-options.ts';

export function openShared(
  environment: StoreEnvironment,
  given: Settings,
  component: CoordinatorComponent,
): Promise<Store> {
  return closingOnFailure(async (opened) => {
    let writer: StoreWriter | undefined = undefined;
    const onOutage = (error: unknown): void => writer?.flush.noteOutage(error);
    const beforeCreation = async (): Promise<void> =>
      refuseUsedLocation(environment, given, sharedPaths({ environment, settings: given }));
    const use = { onOutage, beforeCreation, signal: given.signal };
    const { settings, coordinator: service, timings } = await connect(environment, given, component, opened, use);
    const opening = beginOpening(environment, settings, opened);

    const guarding = { ...opening, coordinator: service, directory: undefined };
    const location = await openObjects(guarding, sharedPaths(opening));
    await admitWriter(guarding, location);
    const { objects, guard } = location;
    // Other processes may be reading any garbage, so none goes early for the sake of room.
    const grace = keepsDumps(settings) ? DUMP_GRACE : graceOf(settings.compaction);
    const collector = new Collector(service, objects, undefined, guard, grace);
    const coordinator = guardedCoordinator(service, location, collector, true);

    const common = commonParts(opening, { coordinator, timings }, location);
    const { jobs, parts, writing } = await startJobs(opening, common, location, UNLIMITED_ROOM);
    const inline = await openInline(jobs, service, location, writing.compaction);
    writer = disklessWriter({ ...jobs, inline }, common);
    await guard?.opened();

    const store = new Store({ ...parts, shared: true, service, writing: { ...writing, writer, collector } });
    await store.ready();
    await keepOptions(settings, () => service);
    guard?.announceTo(parts.announcer);
    return store;
  });
}

async function openInline(
  { settings, environment, background }: JobContext,
  coordinator: SharedCoordinator,
  { blocks, guard }: OpenedObjects,
  compaction: CompactionAgent,
): Promise<InlineFlushes | undefined> {
  if (settings.diskless?.inline !== true) return undefined;
  // Only a blank store may claim a location, and an inline commit would end that without a request to it.
  if (guard?.isHeld === false && (await isBlank(coordinator, false))) await guard.requireClaim();
  return InlineFlushes.open({
    coordinator,
    clock: environment.clock,
    keep: (key, content) => blocks?.keep(key, content),
    waiting: (totals) => compaction.noteInline(totals),
    failed: background.task('statistics').failed,
  });
}
