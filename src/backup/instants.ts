/** The instant of a store that a backup holds. */
import { inSlices } from '../base/slices.ts';
import type { Instant } from './target/backup.ts';
import type { BackupPlace } from './target/catalogue.ts';
import type { Ancestry } from './target/origin.ts';
import { Announcer } from '../base/channels.ts';
import type { Clock } from '../base/clock.ts';
import { systemTimers } from '../base/timers.ts';
import { embeddedCoordinator, type LocalCoordinator } from '../coordinator/embedded-coordinator.ts';
import { factsOfSliced, type StateImage } from '../coordinator/manifest/image.ts';
import { scratchLedger } from '../coordinator/scratch-ledger.ts';
import type { State } from '../coordinator/state/state.ts';
import type { JobRunner } from '../flush/job-runner.ts';
import { FlushScheduler } from '../flush/scheduler.ts';
import { SegmentAccess } from '../read/segment-access.ts';
import { snapshotsOfTruncations } from '../tracking/truncated-tracking.ts';
import { codecsOf } from '../store/recovery/open-log.ts';
import { copyPoolOf, type StoreEnvironment } from '../store/config/environment.ts';
import { capture, type CapturedLane, type CaptureSource } from './capture.ts';

/** Where an image goes: its number in the target, and its position in the object that holds it. */
export type ImageTarget = readonly [number: number, position: number];

/** The manifest by itself. */
export function flushedInstant(image: StateImage): Instant {
  return { objects: image.objects, complete: () => Promise.resolve(image) };
}

/** The manifest and the WAL, whose records become segments that only the target has. */
export async function capturedInstant(
  environment: StoreEnvironment,
  source: CaptureSource,
  into: ImageTarget,
  ancestry: (coordinator: LocalCoordinator, isCaptured: boolean) => Promise<Ancestry | undefined>,
): Promise<Instant> {
  const { state, lanes } = await capture(source);
  const coordinator = scratchCoordinator(source.manifest.storeId, state);
  return {
    objects: (await inSlices(factsOfSliced(state))).objects,
    ancestry: () =>
      ancestry(
        coordinator,
        lanes.some(({ recovered }) => recovered.slotGenerations.length > 0),
      ),
    complete: async (place) => {
      const pool = copyPoolOf(environment);
      try {
        for (const lane of lanes) await flushInto(place, pool, coordinator, lane, source.clock);
      } finally {
        await pool.close();
      }
      return coordinator.image(...into);
    },
  };
}

/** For a private copy of the state, which nobody compacts. */
export function scratchCoordinator(storeId: Uint8Array, state: State): LocalCoordinator {
  const pauseMarker = { isSet: true, set: async (): Promise<void> => undefined };
  return embeddedCoordinator(scratchLedger(state), { storeId, pauseMarker });
}

/** As recovery does, with the target in the place of the store's objects. */
export async function flushInto(
  { objects, descriptor }: BackupPlace,
  runner: JobRunner,
  coordinator: LocalCoordinator,
  { recovered, ...lane }: CapturedLane,
  clock: Clock,
): Promise<void> {
  const { storeId } = coordinator;
  const sources = { coordinator, segments: new SegmentAccess(objects, storeId, 0), announcer: new Announcer(storeId) };
  const codecs = await codecsOf(coordinator, recovered);
  const scheduler = new FlushScheduler({
    coordinator,
    runner,
    objects: descriptor,
    storeId,
    clock,
    lanes: coordinator,
    compression: () => codecs,
    committed: () => undefined,
    failed: () => undefined,
    sleep: (milliseconds) => systemTimers.sleep(milliseconds),
  });
  scheduler.addRecovered(lane, recovered.slotGenerations, await snapshotsOfTruncations(sources, lane.ring, recovered));
  // A target that cannot be reached fails the backup, as it does for a copy.
  scheduler.hurry();
  await scheduler.drain();
}
