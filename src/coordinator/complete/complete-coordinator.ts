/**
 * Completes a coordinator when a store opens. This is the only module that knows which members a coordinator may lack:
 * it supplies a fallback for each, or refuses the feature that needs it.
 */
import type { Clock } from '../../base/clock.ts';
import type { Slicer } from '../../base/slices.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { CLOCK_LEAD_MAX, type Coordinator, type FoundRun, type FoundRuns } from '../coordinator.ts';
import type { FeedCoordinator } from '../feeds.ts';
import type { InlineCoordinator } from '../inline-objects.ts';
import type { Job, JobPlan } from '../job.ts';
import { findEachAlone } from '../many-runs.ts';
import type { NotedIds } from '../runs.ts';
import { wrapped } from '../wrapped.ts';
import { BackwardSearch } from './backward-search.ts';
import { nowOf } from './change-queries.ts';
import { type ConfigChanges, ConfigWatch, streamsWithRetention } from './configs.ts';
import { type CutBlock, cutBlocks } from './cut-runs.ts';
import { findOversized } from './oversized-streams.ts';
import { runPages } from './run-pages.ts';
import { BatchedLookups, SharedLookups } from './shared-lookups.ts';

/** What no fallback can supply. */
export type Feature = keyof typeof REFUSALS;

/** Hears of an outage that an urgent call, such as a flush's commit, is waiting out without failing. */
export interface OutageWatch {
  failed?: (error: unknown) => void;
}

/** What only millrace's own coordinators have. */
interface Extensions extends FeedCoordinator, InlineCoordinator {
  readonly outageWatch: OutageWatch;
  /** What a claim would answer, without its write. */
  previewJob(plan: JobPlan): Promise<Job | undefined>;
  /** The streams that are due under `retention.deleteWhenEmpty`, by ascending id. */
  emptiedStreams(): Promise<number[]>;
  /** Deletes those that are still due, or still `unwritten`, in one step with that check. Returns those now gone. */
  deleteEmptied(streamIds: readonly number[], rule?: 'unwritten'): Promise<number[]>;
  /** Keeps the ids that a conflict between processes has refused, for `publisherMark` to return in a `NotedMark`. */
  noteRefusedIds(streamId: number, reference: string, ids: NotedIds, missing: readonly NotedIds[]): Promise<void>;
  /** The compaction options of a shared store's last writer, as text; empty without any. */
  storedOptions(): Promise<string>;
  storeOptions(text: string): Promise<void>;
  /** The ids of the streams with the most bytes in segments; `undefined` if that would take a look at all. */
  largestStreams(count: number): Promise<number[] | undefined>;
  /** Likewise the streams that have tracking in segments, or consumers here. */
  trackedStreams(): Promise<number[] | undefined>;
}

/**
 * A coordinator in which nothing is optional. `findRunsBefore`, `streamRules` and `objectRunsFrom` are replaced by
 * `lookBackwards`, `watchConfigs` and `runPages`, because their fallbacks are cheap only if they remember a caller's
 * previous call. `cutRuns` is replaced by `cutBlocks`.
 */
export interface CompleteCoordinator
  extends Extensions, Required<Omit<Coordinator, 'findRunsBefore' | 'streamRules' | 'objectRunsFrom' | 'cutRuns'>> {
  /** Without one, `identity` gives no facts, and the store does not claim its object location. */
  readonly hasIdentity: boolean;
  supports(feature: Feature): boolean;
  /** Throws `ERR_MILLRACE_UNSUPPORTED` if the coordinator lacks what the feature needs. */
  checkSupport(feature: Feature): void;
  /**
   * Returns `findRunsBefore` for one backward read. An answer may hold more or fewer than `maxRuns` runs, but it is
   * empty only when no record is left below `beforeOffset`.
   */
  lookBackwards(streamId: number): (beforeOffset: number, maxRuns: number) => Promise<FoundRuns>;
  /** The live runs of an object in byte order. Runs may die between two pages. */
  runPages(key: string, slicer: Slicer): AsyncIterable<FoundRun[]>;
  /** The cut runs by blocks of streams, each to be read on demand. */
  cutBlocks(): Promise<CutBlock[]>;
  /** Returns a function that sums up the configs of all streams, and what has changed since its previous call. */
  watchConfigs(): () => Promise<ConfigChanges>;
  /** The shortest deletion deadline of any stream; `Infinity` without one. */
  shortestDeadline(): Promise<number>;
  /** As `dueStreams('records')`, but misses no stream when the coordinator's time is ahead of `clock`. */
  expiringStreams(clock: Clock): Promise<number[]>;
  /** Returns lookups in which callers that wait at the same time share requests. */
  shareLookups(): SharedLookups;
}

/** The members that a coordinator may lack or never has. */
type Completion = {
  [
    Name in keyof CompleteCoordinator as Coordinator extends Record<Name, unknown> ? never : Name
  ]: CompleteCoordinator[Name];
};

const REFUSALS = {
  batches: "conditional appends and batches need a coordinator with commitBatches, and this store's has none",
  metadata: 'the coordinator does not support stream metadata: it must store it and set storesMetadata',
  keyCompaction: 'the coordinator does not support option keyCompaction: it must store it and set storesKeyCompaction',
  feeds: 'feeds need the embedded or the PostgreSQL coordinator',
  inline: 'inline objects need the coordinator of millrace/postgres',
  deleteWhenEmpty: 'retention.deleteWhenEmpty needs the embedded or the PostgreSQL coordinator',
} as const;
const METHODS = {
  batches: 'commitBatches',
  feeds: 'declareFeed',
  inline: 'readInline',
  deleteWhenEmpty: 'deleteEmptied',
} as const;

/** Wrap a timed coordinator, not the reverse: metrics then name the methods that the coordinator really has. */
export function completeCoordinator<Inner extends Coordinator>(inner: Inner): Inner & CompleteCoordinator {
  const completion = completionOf(inner);
  return wrapped(inner as Inner & CompleteCoordinator, (name): unknown => {
    if (Object.hasOwn(completion, name)) return Reflect.get(completion, name);
    const member: unknown = Reflect.get(inner, name);
    // A method may use private fields, which the wrapper does not have.
    return typeof member === 'function' ? member.bind(inner) : member;
  });
}

function completionOf(inner: Coordinator & Partial<Extensions>): Completion {
  const supports = (feature: Feature): boolean => {
    if (feature === 'keyCompaction') return inner.storesKeyCompaction === true;
    return feature === 'metadata' ? inner.storesMetadata === true : inner[METHODS[feature]] !== undefined;
  };
  const findManyRuns: Completion['findManyRuns'] = (questions, limits) =>
    inner.findManyRuns?.(questions, limits) ?? findEachAlone(inner, questions, limits);
  const watchConfigs: Completion['watchConfigs'] = () => {
    const watch = new ConfigWatch(inner);
    return () => watch.next();
  };
  return {
    get storesMetadata() {
      return inner.storesMetadata === true;
    },
    get storesKeyCompaction() {
      return supports('keyCompaction');
    },
    get canSpareTables() {
      return inner.canSpareTables === true;
    },
    get takesStreamRanges() {
      return inner.takesStreamRanges === true;
    },
    get outageWatch() {
      return inner.outageWatch ?? {};
    },
    get hasIdentity() {
      return typeof inner.identity === 'function';
    },
    supports,
    checkSupport(feature) {
      if (!supports(feature)) throw unsupported(feature);
    },
    commitBatches: (commit) => inner.commitBatches?.(commit) ?? refuse('batches'),
    ...extensionsOf(inner),
    identity: () => inner.identity?.() ?? Promise.resolve({}),
    correctClock: () => inner.correctClock?.() ?? Promise.resolve(),
    hasRoomForDates: () => inner.hasRoomForDates?.() ?? Promise.resolve(false),
    cutBlocks: () => cutBlocks(inner),
    dueStreams: async (unit, limits) => (await inner.dueStreams?.(unit, limits)) ?? streamsWithRetention(inner, unit),
    oversizedStreams: () => inner.oversizedStreams?.() ?? findOversized(inner),
    async expiringStreams(clock) {
      const due = await inner.dueStreams?.('records');
      // A coordinator whose time is ahead takes a run from the future for a young one, and looks no further.
      const isComplete = due !== undefined && (await nowOf(inner)) - clock.now() <= CLOCK_LEAD_MAX;
      return isComplete ? due : streamsWithRetention(inner, 'records');
    },
    findManyRuns,
    // Batching single calls would save no request, and one stream's failure would fail the lookups of all.
    shareLookups: () =>
      inner.findManyRuns === undefined ? new SharedLookups(inner) : new BatchedLookups(inner, findManyRuns),
    lookBackwards(streamId) {
      const search = new BackwardSearch(inner, streamId);
      return (before, maxRuns) => inner.findRunsBefore?.(streamId, before, maxRuns) ?? search.find(before, maxRuns);
    },
    runPages: (key, slicer) => runPages(inner, key, slicer),
    watchConfigs,
    shortestDeadline: async () => (await watchConfigs()()).shortestDeadline,
  };
}

function extensionsOf(inner: Partial<Extensions>): Omit<Extensions, 'outageWatch'> {
  return {
    declareFeed: (name, prefix) => inner.declareFeed?.(name, prefix) ?? refuse('feeds'),
    feedJournal: (streamId, from, maxBytes) => inner.feedJournal?.(streamId, from, maxBytes) ?? refuse('feeds'),
    logStarts: (prefix, limit) => inner.logStarts?.(prefix, limit) ?? refuse('feeds'),
    journalSizes: () => inner.journalSizes?.() ?? Promise.resolve([]),
    enableInline: () => inner.enableInline?.() ?? refuse('inline'),
    reserveInline: (count) => inner.reserveInline?.(count) ?? refuse('inline'),
    readInline: (keys) => inner.readInline?.(keys) ?? refuse('inline'),
    inlineTotals: () => inner.inlineTotals?.() ?? refuse('inline'),
    listInline: () => inner.listInline?.() ?? Promise.resolve([]),
    emptiedStreams: () => inner.emptiedStreams?.() ?? Promise.resolve([]),
    deleteEmptied: (...request) => inner.deleteEmptied?.(...request) ?? refuse('deleteWhenEmpty'),
    noteRefusedIds: async (...note) => inner.noteRefusedIds?.(...note),
    storedOptions: async () => inner.storedOptions?.() ?? '',
    storeOptions: async (text) => inner.storeOptions?.(text),
    largestStreams: async (count) => inner.largestStreams?.(count),
    trackedStreams: async () => inner.trackedStreams?.(),
    previewJob: async (plan) => inner.previewJob?.(plan),
  };
}

function unsupported(feature: Feature): Error {
  return new MillraceError('ERR_MILLRACE_UNSUPPORTED', REFUSALS[feature]);
}

function refuse(feature: Feature): Promise<never> {
  return Promise.reject(unsupported(feature));
}
