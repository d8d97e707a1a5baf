/** Plans the layout of a leased job, before any of its data is read. Pure. */
import { required } from '../../base/assert.ts';
import type { Sliced } from '../../base/slices.ts';
import type { FoundRun, RunReference } from '../../coordinator/coordinator.ts';
import type { Job, JobStream } from '../../coordinator/job.ts';
import { isInlineKey } from '../../coordinator/object-key.ts';
import { unpackedForm } from '../../record/chunk-form.ts';
import { isHiddenName } from '../../record/feed-definition.ts';
import {
  decodeGeneration,
  type Generation,
  isCompacted,
  isFirstGeneration,
  jointGeneration,
  keepsTombstones,
  MERGES_MAX,
} from '../../record/generation.ts';
import type { Mutable } from '../../record/run-columns.ts';
import { JOB_LIMITS } from '../common/job-limits.ts';
import { datedRun, periodEnd, periodOf, ripeAt, trustedTime } from '../common/key-lag.ts';
import type { Layout, LayoutParent, LayoutRun, PlacedParent, StreamParents } from '../rewrite/layout.ts';
import { OutputAssigner } from './output-assigner.ts';
import { needsOf } from '../common/needs.ts';
import type { CompactionSettings } from '../common/settings.ts';
import { largeRunBytes } from '../common/sizes.ts';
import { classOf, compactedClass, keyedClass, largeClass } from '../common/stream-class.ts';
import { runName } from '../common/tracking-runs.ts';

type LayoutSettings = Pick<
  CompactionSettings,
  'targetBytes' | 'maxBytes' | 'expiryBucket' | 'dirtyRatio' | 'tombstoneRetention'
>;
type NeededRuns = ReadonlyMap<number, readonly FoundRun[]>;
/** The commit times of objects, by their keys. */
type CommitTimes = ReadonlyMap<string, number>;

/** Parents that are joined into one output run. */
interface Group {
  readonly output: number;
  readonly parents: PlacedParent[];
}

/**
 * A stream's *needed* tracking is its newest snapshot and the deltas after it. `needed` lists, by stream, the oldest
 * run with such tracking, and all such runs in the inputs. `commits` has the commit times of the inputs with timestamps
 * from before 1973. Those tell no age, so such records become ripe `minLag` after the commit instead.
 */
export function* planLayout(
  job: Job,
  needed: NeededRuns,
  settings: LayoutSettings,
  now: number,
  commits: CommitTimes,
): Sliced<Layout> {
  const streams = yield* parentsByStream(job, settings, now, commits);
  const assigner = new OutputAssigner(streams, settings);
  const runs: LayoutRun[][] = [];
  const generations: Generation[] = [];
  const dropped: RunReference[] = [];
  for (const stream of streams) {
    yield 2 + stream.parents.length / 2;
    const tracking = needed.get(stream.streamId);
    const names = tracking === undefined ? undefined : new Set(tracking.map(runName));
    for (const { output, parents } of groupsOf(stream, assigner, needsOf(job).joinRuns !== false)) {
      const run = layOutRun(stream, parents, tracking?.[0], names);
      if (run === undefined) {
        for (const { run: parent } of parents)
          dropped.push({ objectKey: parent.objectKey, byteOffset: parent.byteOffset });
        continue;
      }
      (runs[output] ??= []).push(run);
      for (const parent of parents) {
        const generation = generationOf(job, parent);
        generations[output] = jointGeneration(generations[output] ?? generation, generation);
      }
    }
  }
  // An output whose runs were all dropped leaves a hole in the array, and is skipped.
  const outputs = [...runs.keys()].flatMap((index) => {
    const contents = runs[index];
    if (contents === undefined) return [];
    const isPacked = contents.some(({ compression }) => compression === 'zstd');
    return [{ generation: { ...required(generations[index], 'a run has parents'), isPacked }, runs: contents }];
  });
  const completeTo = streams[0]?.parents.findLast(({ keys }) => keys === 'complete')?.run.endOffset ?? 0;
  const heldFrom = streams[0]?.parents.find(({ period }) => period !== undefined)?.run.firstOffset;
  return { outputs, dropped, completeTo, heldFrom };
}

function* parentsByStream(
  job: Job,
  settings: LayoutSettings,
  now: number,
  commits: CommitTimes,
): Sliced<StreamParents[]> {
  const found = new Map<number, Mutable<PlacedParent>[]>();
  for (const { stream } of job.streams) found.set(stream.streamId, []);
  for (const { runs, generation } of job.inputs) {
    const { merges, keyState, isPacked } = decodeGeneration(generation);
    for (const run of runs)
      found.get(run.streamId)?.push({ run, merges, keyState, isPacked, className: '', keys: 'all', stretch: 0 });
    yield runs.length / 2;
  }
  const streams: StreamParents[] = [];
  for (const stream of job.streams) {
    const parents = ordered(found.get(stream.stream.streamId) ?? [], stream);
    holdBack(job, stream, parents, settings, now, commits);
    streams.push(classify(job, stream, parents, settings));
    yield 1 + parents.length / 2;
  }
  return streams;
}

/**
 * Holds back the stream's first unripe run, and all uncompacted runs after it, from key compaction. Time is divided
 * into spans of equal length, and each such run gets as its `period` the end of the span of its newest timestamp, or
 * the previous run's `period` if that is later. Only runs of one period are joined. Otherwise merges could keep adding
 * young records to a run, which would never become ripe.
 */
function holdBack(
  job: Job,
  { stream: { config } }: JobStream,
  parents: readonly Mutable<PlacedParent>[],
  settings: LayoutSettings,
  now: number,
  commits: CommitTimes,
): void {
  const minLag = config.cleanup === 'compact' ? config.keyCompaction?.minLag : undefined;
  const { heldFrom = Infinity } = needsOf(job);
  let period: number | undefined;
  for (const parent of parents) {
    if (isCompacted(parent)) continue;
    const run = datedRun(parent.run, commits.get(parent.run.objectKey) ?? -Infinity);
    if (run.firstOffset >= heldFrom) period ??= 0;
    if (minLag !== undefined && ripeAt(run, minLag) > trustedTime(now, settings)) {
      const length = periodOf(config.keyCompaction);
      // The time is clamped, so that timestamps far in the past or the future do not create more periods.
      const time = Math.max(now - minLag, Math.min(run.lastTimestamp, now + length));
      period = Math.max(period ?? 0, periodEnd(time, length));
    }
    if (period !== undefined) parent.period = period;
  }
}

function classify(
  job: Job,
  { stream: { streamId, name, config }, firstOffset }: JobStream,
  parents: readonly Mutable<PlacedParent>[],
  settings: LayoutSettings,
): StreamParents {
  const lastTimestamp = parents.reduce((latest, { run }) => Math.max(latest, run.lastTimestamp), 0);
  const bytes = parents.reduce((sum, { run }) => sum + run.byteLength, 0);
  const byRules = classOf(config, lastTimestamp, settings.expiryBucket);
  const { removesRuns = false, compacted = false, separatesIdle = false, spills = true, sweptTo } = needsOf(job);
  const cleanBytes = parents.reduce((sum, parent) => sum + (isCompacted(parent) ? parent.run.byteLength : 0), 0);
  const isDue = cleanBytes > 0 && bytes - cleanBytes >= bytes * settings.dirtyRatio;
  // Planners may put off the key compaction of a stream if it would copy too much of the other streams in the same
  // objects. They never do so for a stream with `retention.maxBytes`. So if such a stream was compacted before and its
  // new records have reached `dirtyRatio`, it goes into the class `busy`, and its next key compaction does not copy the
  // others.
  const isBusy = isDue && job.kind === 'keyCompaction' && config.retention.maxBytes !== undefined;
  const apart = separatesIdle && cleanBytes === bytes ? 'idle' : isBusy ? 'busy' : undefined;
  const ownClass = config.cleanup === 'compact' ? keyedClass(byRules, streamId, bytes, apart) : byRules;
  const className = removesRuns && bytes >= largeRunBytes(settings) ? largeClass(ownClass) : ownClass;
  const records = parents.reduce((sum, { run }) => sum + run.records, 0);
  // Each record whose key is compared takes memory, so a stream with more than `keyedRecords` records in the job is
  // only copied. A sweep and a job on one compacted object are exempt. They exceed that limit only if a single object
  // does, so no smaller job could do their work.
  const fits = records <= JOB_LIMITS.keyedRecords || sweptTo !== undefined || (compacted && job.inputs.length === 1);
  const keyed = config.cleanup === 'compact' && fits;
  const compacts = keyed && job.kind === 'keyCompaction';
  // A tombstone in a compacted object expires a set time after that object's commit, but the output gets a new commit
  // time. So every kind of job must write the old time into the tombstones' frames, and drop the expired tombstones
  // where that is safe.
  const dates = keyed && parents.some(keepsTombstones);
  // `maxLag` makes key compaction due once the stream's oldest new record is that old. New runs become compacted only
  // in a job that has all runs from the log start up to them. Any other job could drop the oldest new record as
  // replaced, and so put off the due time. So under `maxLag`, such a job drops no new records, unless it is a sweep or
  // has to free space on a full disk (`spills` is false).
  const thins = config.keyCompaction?.maxLag === undefined || sweptTo !== undefined || !spills;
  let beginning = Math.max(firstOffset, sweptTo ?? 0);
  for (const parent of parents) {
    const { run } = parent;
    const mayDrop = thins || isCompacted(parent) || run.firstOffset <= beginning;
    const takesPart = compacts && mayDrop && parent.period === undefined;
    // A run belongs to the stream's unbroken beginning if it starts where the previous one ended, and the first of them
    // starts at or below the log start. In a sweep, the beginning includes what earlier steps have covered.
    const isUnbroken = takesPart && run.firstOffset <= beginning;
    beginning = isUnbroken ? Math.max(beginning, run.endOffset) : -1;
    const complete = isUnbroken || (compacted && isCompacted(parent));
    parent.className = isCompacted(parent) || complete ? compactedClass(className) : className;
    if (takesPart || (dates && isCompacted(parent))) parent.keys = complete ? 'complete' : 'latest';
  }
  // If all parents of a zstd stream are packed, its output stays packed even in a job that does not pack, because
  // packed chunks are mostly copied as they are, which costs almost nothing.
  const packs = needsOf(job).packs === true || parents.every(({ isPacked }) => isPacked);
  const compression = packs && config.compression === 'zstd' ? 'zstd' : unpackedForm({ name, config });
  return { streamId, compression, isHidden: isHiddenName(name), firstOffset, parents };
}

function ordered(parents: Mutable<PlacedParent>[], { stretches }: JobStream): Mutable<PlacedParent>[] {
  if (stretches === undefined) return parents.sort((left, right) => inStreamOrder(left.run, right.run));
  const named = new Map(parents.map((parent) => [runName(parent.run), parent]));
  return stretches.flatMap((runs, stretch) =>
    runs.map((run) =>
      Object.assign(required(named.get(runName(run)), 'stretches hold the runs of the job'), { stretch }),
    ),
  );
}

/**
 * Orders a stream's runs. A run that holds only tracking covers no offsets. It has the same first offset as the run
 * after it, and must come first.
 */
function inStreamOrder(left: FoundRun, right: FoundRun): number {
  const byOffset = left.firstOffset - right.firstOffset || left.nextOffset - right.nextOffset;
  if (byOffset !== 0) return byOffset;
  return left.objectKey === right.objectKey
    ? left.byteOffset - right.byteOffset
    : left.objectKey < right.objectKey
      ? -1
      : 1;
}

function groupsOf(stream: StreamParents, assigner: OutputAssigner, join: boolean): Group[] {
  const groups: Group[] = [];
  for (const parent of stream.parents) {
    const output = assigner.place(stream, parent);
    const last = groups.at(-1);
    const before = last?.parents.at(-1);
    const follows =
      before !== undefined &&
      last?.output === output &&
      before.run.endOffset === parent.run.firstOffset &&
      before.stretch === parent.stretch &&
      before.period === parent.period &&
      before.keys === parent.keys;
    if (join && follows) last?.parents.push(parent);
    else groups.push({ output, parents: [parent] });
  }
  return groups;
}

/**
 * Lays out the run that joins `group`, or returns `undefined` if none of its records and tracking is needed. `oldest`
 * is the stream's first run with needed tracking, and `names` has the `runName` of each such run. Both are `undefined`
 * for most streams, so that no `runName` has to be computed for their runs.
 */
function layOutRun(
  { streamId, compression, firstOffset: logStart }: StreamParents,
  group: readonly PlacedParent[],
  oldest: FoundRun | undefined,
  names: ReadonlySet<string> | undefined,
): LayoutRun | undefined {
  const first = (group[0] as PlacedParent).run;
  const end = (group.at(-1) as PlacedParent).run.endOffset;
  // A job may have tens of thousands of runs, so only those that need the flag `tracking` get a new JavaScript object.
  const parents = group.map(({ run }): LayoutParent => {
    return names?.has(runName(run)) === true ? { tracking: true, ...run } : run;
  });
  const oldestName = oldest && runName(oldest);
  const snapshot = oldestName !== undefined && group.some(({ run }) => runName(run) === oldestName);
  // The output run normally leaves out the offsets below the log start. But an earlier, trimmed run may be kept because
  // its tracking is needed. The coordinator allows no gap between a stream's runs, so the output run must then still
  // cover the trimmed offsets.
  const inFront = oldest === undefined || snapshot || oldest.firstOffset > first.firstOffset;
  const visibleFrom = Math.max(first.firstOffset, Math.min(logStart, end));
  const firstOffset = inFront ? visibleFrom : first.firstOffset;
  const tracking = snapshot || parents.some((parent) => parent.tracking === true);
  if (firstOffset === end && !tracking) return undefined;
  const { keys } = group[0] as PlacedParent;
  return { streamId, firstOffset, nextOffset: end, visibleFrom, compression, snapshot, keys, parents };
}

/**
 * Returns the generation that a parent's data has after the job. Besides the number of merges, a generation says
 * whether an object is compacted and holds tombstones, and this assumes that the job leaves none. Any job raises
 * flushed data above the first generation, except a merge of inline objects, whose output is small enough to count as a
 * flush.
 */
function generationOf(job: Job, parent: PlacedParent): Generation {
  const { run, keys, keyState, isPacked } = parent;
  if (isInlineKey(run.objectKey)) return { merges: 0, keyState: 'uncompacted', isPacked };
  // Planners rewrite a compacted object that is marked as holding tombstones, to drop the expired ones. A stream that
  // is no longer keyed keeps its tombstones, but such a job clears the mark all the same. Otherwise the planners would
  // rewrite the output again and again.
  const isExpiry = needsOf(job).compacted === true && job.inputs.length === 1 && isCompacted(parent);
  if (job.kind === 'keyCompaction' && (keys === 'complete' || isExpiry))
    return { merges: 0, keyState: 'tombstoneFree', isPacked };
  const merges = Math.min(MERGES_MAX, parent.merges + (job.kind === 'merge' || isFirstGeneration(parent) ? 1 : 0));
  return { merges, keyState: keys === 'complete' ? 'tombstoneFree' : keyState, isPacked };
}
