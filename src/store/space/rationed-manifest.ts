/**
 * Keeps the manifest writable on a full disk, where one failed write would stop it. Changes that free room, or finish
 * what is under way, borrow from the reserve. Those that could be repeated without end are refused before any write.
 */
import { type Coordinator, ONE_RUN } from '../../coordinator/coordinator.ts';
import type { EmbeddedCoordinator } from '../../coordinator/embedded-coordinator.ts';
import { isDiskFull, ROOM_REMEDY } from '../../errors/write-failure.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { ENTRY_BYTES_MAX } from '../../record/feed-page.ts';
import { metadataTextOf } from '../../record/stream-config.ts';
import { direct, intercepted, type Interceptors } from './intercepted.ts';
import type { Reserve } from './reserve.ts';

/** More than a run takes in the manifest's log. */
const RUN_BYTES = 128;

/** Methods that never write to the manifest's log. */
const UNRATIONED = {
  findStream: direct,
  streams: direct,
  feedJournal: direct,
  logStarts: direct,
  journalSizes: direct,
  flushedSlots: direct,
  findRuns: direct,
  findRunsBefore: direct,
  findManyRuns: direct,
  findTrackingRuns: direct,
  listOffsets: direct,
  streamTotals: direct,
  trackedOffsets: direct,
  publisherMark: direct,
  pendingTrims: direct,
  dueStreams: direct,
  emptiedStreams: direct,
  oversizedStreams: direct,
  largestStreams: direct,
  trackedStreams: direct,
  streamRules: direct,
  streamEnds: direct,
  someConfigured: direct,
  followLog: direct,
  watermarks: direct,
  listObjects: direct,
  objectRuns: direct,
  objectRunsFrom: direct,
  hasRoomForDates: direct,
  cutRuns: direct,
  cutStamps: direct,
  reconfiguredStreams: direct,
  jobs: direct,
  previewJob: direct,
  objectsToDelete: direct,
  classifyKeys: direct,
  identity: direct,
  compactionPaused: direct,
  refresh: direct,
  image: direct,
  catalogueFacts: direct,
  deletionTraces: direct,
  stats: direct,
  verify: direct,
  // An empty file beside the log. If it does not fit, only this call fails.
  setCompactionPaused: direct,
} satisfies Interceptors;

export function rationed(inner: EmbeddedCoordinator, reserve: Reserve, directory: string): EmbeddedCoordinator {
  const full = (remedy: string): MillraceError =>
    new MillraceError('ERR_MILLRACE_DISK_FULL', `${directory}: the disk is full: ${remedy}`, {
      details: { directory },
    });
  const fitting = async <T>(change: () => Promise<T>, runs: number): Promise<T> => {
    if (reserve.isFull(runs * RUN_BYTES)) throw full(ROOM_REMEDY);
    return change();
  };
  const ofJob = <T>(change: () => Promise<T>, runs = 0): Promise<T> =>
    reserve.isLentToJob ? change() : fitting(change, runs);
  /** Most of the reserve is for changes that certainly end a run. */
  const sparing = async <T>(change: () => Promise<T>, endsRun?: () => Promise<boolean>): Promise<T> => {
    if (reserve.isFull() && reserve.isLow() && (await endsRun?.()) !== true) {
      throw full('free disk space, trim past the end of a segment, or delete a stream');
    }
    return reserve.lend(change);
  };
  const lending = <T>(change: () => Promise<T>): Promise<T> => reserve.lend(change);
  const trimming = <T>(change: () => Promise<T>, streamId: number, beforeOffset: number): Promise<T> =>
    sparing(change, async () => {
      const [first] = (await inner.findRuns(streamId, 0, ONE_RUN)).runs;
      return first !== undefined && beforeOffset >= first.endOffset;
    });
  // Every method is required here, so that a new one cannot bypass the reserve unnoticed.
  const table: Required<Interceptors> = {
    ...UNRATIONED,
    ...rationedConfigs(inner, reserve, sparing, () => full(ROOM_REMEDY)),
    declareFeed: async (call) =>
      fitting(call, Math.ceil(((await inner.stats()).streams * ENTRY_BYTES_MAX) / RUN_BYTES)),
    reserveObjects: (call) => ofJob(call),
    commitObject: (call, { runs }) => fitting(call, runs.length),
    commitBatches: (call, { runs, batches }) => fitting(call, runs.length + batches.flat().length),
    storeOffsets: (call) => fitting(call, 0),
    claimJob: (call) => ofJob(call),
    renewJob: (call) => ofJob(call),
    commitJob: (call, { outputs }) =>
      ofJob(
        call,
        outputs.reduce((sum, { runs }) => sum + runs.length, 0),
      ),
    expire: async (call) => (reserve.isFull() ? { reservations: 0, jobs: 0, tombstones: 0 } : call()),
    trim: trimming,
    trimUnflushed: trimming,
    dropPendingTrims: lending,
    truncateStream: (call) => sparing(call),
    deleteStream: lending,
    deleteEmptied: lending,
    enforceRetention: lending,
    correctClock: async (call) => (reserve.isFull() ? undefined : call()),
    advanceFlushed: lending,
    abortObject: lending,
    releaseJob: lending,
    endJobs: lending,
    confirmDeleted: lending,
    close: (call) =>
      call().catch((error: unknown) => {
        // Only the empty block that ends the log is missing, as after a crash.
        if (!isDiskFull(error)) throw error;
      }),
  };
  return intercepted(inner, table);
}

/** Metadata frees no room and may exceed a loan, so it needs free room, together with all that is under way. */
function rationedConfigs(
  inner: Coordinator,
  reserve: Reserve,
  sparing: <T>(change: () => Promise<T>) => Promise<T>,
  full: () => MillraceError,
): Required<Pick<Interceptors, 'createStream' | 'configureStream'>> {
  let pendingBytes = 0;
  const admitting = <T>(change: (admit: (metadata: string | undefined) => void) => Promise<T>): Promise<T> => {
    let bytes = 0;
    const admit = (metadata: string | undefined): void => {
      if (metadata === undefined) return;
      // A change may be judged twice.
      pendingBytes -= bytes;
      bytes = Buffer.byteLength(metadata);
      pendingBytes += bytes;
      if (reserve.isFull(pendingBytes)) throw full();
    };
    return sparing(() => change(admit)).finally(() => (pendingBytes -= bytes));
  };
  return {
    createStream: (call, _, config) =>
      config.metadata === undefined && reserve.isAmple()
        ? call()
        : admitting(async (admit) => {
            admit(metadataTextOf(config));
            return call();
          }),
    configureStream: (_, streamId, change) =>
      admitting((admit) =>
        inner.configureStream(streamId, (config) => {
          const changed = change(config);
          const metadata = metadataTextOf(changed);
          if (metadata !== metadataTextOf(config)) admit(metadata);
          return changed;
        }),
      ),
  };
}
