/** The steps of opening that several kinds of store take. */
import { hostname, tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { Background } from '../../base/background.ts';
import { Announcer } from '../../base/channels.ts';
import { CompactionAgent } from '../../compaction/agent.ts';
import type { Room } from '../../compaction/plan/plan-share.ts';
import { embeddedCoordinator, type LocalCoordinator } from '../../coordinator/embedded-coordinator.ts';
import type { Ledger } from '../../coordinator/ledger.ts';
import { PauseMarker } from '../../coordinator/manifest/pause-marker.ts';
import { type TimedCoordinator, timedCoordinator } from '../../coordinator/timed-coordinator.ts';
import { IndexPruner } from '../../feeds/pruning/index-pruner.ts';
import { MIB } from '../../limits/limits.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import { Followers } from '../../read/followers.ts';
import { SegmentAccess } from '../../read/segment-access.ts';
import type { Closer } from '../closing.ts';
import type { JobPool, StoreEnvironment } from '../config/environment.ts';
import type { JobContext } from '../config/job-context.ts';
import { keepsDumps, type Settings } from '../config/options.ts';
import { StoreMemory } from '../config/store-memory.ts';
import { prepareDirectory } from '../directory/creation.ts';
import type { StoreLock } from '../directory/lock.ts';
import type { StorePaths } from '../directory/paths.ts';
import { ClockTrust } from '../../deletion/retention/clock-trust.ts';
import { JournalMoves } from '../../feeds/index/journal-moves.ts';
import { guardedPool } from '../ownership/guarded-pool.ts';
import type { CommonParts, DirectoryParts, WritingParts } from '../parts.ts';
import type { StoreDirectory } from './open-directory.ts';
import type { OpenedObjects } from './open-objects.ts';

/** Without a WAL, appends wait for uploads: a thread runs several at once to hide a remote store's latency. */
const UPLOADS_PER_THREAD = 4;
/** Larger segments are bulk ingest, which would only push everything else out. */
const COPY_BYTES_MAX: number = MIB;
const CACHE_DIVISOR = 4;

/** An opening under way. `opened` notes how to close what it has opened, in case it fails. */
export interface Opening {
  readonly environment: StoreEnvironment;
  readonly settings: Settings;
  readonly memory: StoreMemory;
  readonly opened: Closer[];
}

export function beginOpening(environment: StoreEnvironment, settings: Settings, opened: Closer[]): Opening {
  const memory = new StoreMemory(environment, settings);
  opened.push(() => memory.close());
  return { environment, settings, memory, opened };
}

/** A shared store's `dir` holds objects at most, and is not locked. */
export function sharedPaths({
  environment: { fileSystem },
  settings,
}: Pick<Opening, 'environment' | 'settings'>): StorePaths | undefined {
  if (settings.dir === undefined) return undefined;
  const { paths } = prepareDirectory(fileSystem, resolve(settings.dir));
  if (settings.objects === undefined) fileSystem.makeDirectorySync(paths.objects);
  return paths;
}

/** The coordinator of a directory, for its writer or a reader. */
export function coordinatorOver(
  { environment: { fileSystem, clock, random }, opened }: Opening,
  ledger: Ledger,
  { paths, storeId }: StoreDirectory,
): TimedCoordinator<LocalCoordinator> {
  opened.push(() => ledger.close());
  const pauseMarker = new PauseMarker(fileSystem, paths.manifest);
  return timedCoordinator(embeddedCoordinator(ledger, { storeId, pauseMarker, random }), clock);
}

export function backupSubject(
  environment: StoreEnvironment,
  { paths, storeId, hasWal }: StoreDirectory,
  coordinator: LocalCoordinator,
  { descriptor }: OpenedObjects,
): DirectoryParts {
  const log = hasWal ? { fileSystem: environment.fileSystem, directory: paths.wal, storeId, coordinator } : undefined;
  return { environment, coordinator, objects: descriptor, paths, log };
}

export function commonParts(
  { environment: { fileSystem, random, clock, timers }, settings, memory }: Opening,
  { coordinator, timings }: TimedCoordinator,
  { objects, blocks, chunkCacheBytes }: OpenedObjects,
): CommonParts {
  const { storeId } = coordinator;
  const { dir, readOnly } = settings;
  const announcer = new Announcer(storeId);
  const isShared = settings.coordinator !== undefined;
  const segments = new SegmentAccess(objects, storeId, chunkCacheBytes, { blocks, isShared });
  memory.addCache(segments);
  return {
    settings,
    memory,
    storeId,
    announcer,
    coordinator,
    objects,
    segments,
    spillPlace: { fileSystem, random, directory: resolve(dir === undefined || readOnly ? tmpdir() : dir) },
    usage: { timings, cache: blocks?.counters, pool: {} },
    clock,
    timers,
    background: new Background(clock, timers, announcer),
    followers: new Followers(),
    recovered: new Map(),
    compression: new Map(),
  };
}

/** Makes the pool of a store that writes, and what runs jobs on it. Only the writer is still missing then. */
export async function startJobs(
  { environment, settings, opened }: Opening,
  common: CommonParts,
  { objects, descriptor, blocks, guard }: OpenedObjects,
  room: Room,
  fence?: StoreLock['fence'],
): Promise<{ jobs: JobContext; parts: CommonParts; writing: Omit<WritingParts, 'writer' | 'collector'> }> {
  const { coordinator, storeId, background } = common;
  const workers = cachingPool(makePool(environment, settings), blocks, settings);
  const closePool = (): Promise<void> => workers.close();
  opened.push(closePool);
  const { fileSystem } = environment;
  const pool = await guardedPool(workers, { fileSystem, coordinator, objects: descriptor, fence, guard });
  const jobs = { ...common, environment, pool, objects: descriptor };
  const clockTrust = new ClockTrust(environment.clock);
  const compaction = makeCompactionAgent(jobs, common.segments, clockTrust);
  const journals =
    settings.diskless && new JournalMoves({ coordinator, objects, storeId, background, room, admit: pool.admitMove });
  return {
    jobs: { ...jobs, admit: (runs) => compaction.admit(runs) },
    parts: { ...common, usage: { ...common.usage, pool: pool.requests } },
    writing: { room, clockTrust, compaction, closePool, journals },
  };
}

function makePool(environment: StoreEnvironment, settings: Settings): JobPool {
  const { compaction, diskless, objects, memory, areJobsGiven } = settings;
  return environment.makePool({
    memory: areJobsGiven ? { ...memory, mergeBytes: Infinity } : memory,
    rewriteThreads: compaction.maxConcurrentJobs,
    flushesAtOnce: diskless !== undefined && objects !== undefined ? UPLOADS_PER_THREAD : 1,
  });
}

/** Without a WAL, readers get even the newest records from segments. So small ones are cached as they are written. */
function cachingPool(pool: JobPool, blocks: OpenedObjects['blocks'], settings: Settings): JobPool {
  if (blocks === undefined || settings.diskless === undefined) return pool;
  const maxCopyBytes = Math.min(COPY_BYTES_MAX, settings.cacheBytes / CACHE_DIVISOR);
  return {
    requests: pool.requests,
    flush: async (job, brief) => {
      const { copy, ...segment } = await pool.flush({ ...job, maxCopyBytes }, brief);
      if (copy !== undefined) blocks.keep(segment.objectKey, copy);
      return segment;
    },
    rewrite: (job) => pool.rewrite(job),
    close: () => pool.close(),
  };
}

function makeCompactionAgent(parts: JobContext, segments: SegmentAccess, trust: ClockTrust): CompactionAgent {
  const { environment, settings, pool, objects } = parts;
  return new CompactionAgent({
    ...parts,
    runner: pool,
    readFooter: (objectKey, keep) => segments.footer(objectKey, keep),
    makePruner: (host) => new IndexPruner(host, segments),
    trustsClock: () => trust.check(),
    clock: environment.clock,
    sleep: (milliseconds, signal) => environment.timers.sleep(milliseconds, signal),
    settings: settings.compaction,
    isAgeGiven: settings.isAgeGiven,
    areGenerationsGiven: settings.areGenerationsGiven,
    keepsDumps: keepsDumps(settings),
    freeBytes: () =>
      objects.module === DIRECTORY_MODULE ? environment.freeBytes?.(String(objects.options['root'])) : undefined,
    limits: environment.jobLimits,
    spillDirectory: settings.dir === undefined ? undefined : resolve(settings.dir),
    worker: `${hostname()}:${process.pid}`,
  });
}
