/**
 * Fills the planners' view from the coordinator. An object's runs are asked for at most once, and again only when some
 * of them have died: a poll of a quiet store costs one listing.
 */
import { required } from '../base/assert.ts';
import type { CompleteCoordinator } from '../coordinator/complete/complete-coordinator.ts';
import type { ConfigChanges, ConfigLookup } from '../coordinator/complete/configs.ts';
import type { FoundRun, ObjectDescription } from '../coordinator/coordinator.ts';
import { selectStreams } from '../coordinator/select-streams.ts';
import type { StreamConfig } from '../record/stream-config.ts';
import { type DeadPart, DeadRecords, type FooterReader } from './dead-records.ts';
import { rewriteByOf } from './deadlines.ts';
import type { CompactionSettings } from './settings.ts';
import { classOf } from './stream-class.ts';
import { StreamParts } from './stream-parts.ts';
import { type Superseded, SupersededTracking } from './superseded-tracking.ts';
import { cleanBytesOf, type CompactionView, type ObjectFacts } from './view.ts';

/** What an object's runs say, as long as none of them dies and no config changes. */
interface RunFacts extends Pick<ObjectFacts, 'cleanBytes' | 'className' | 'keyedParts' | 'streamIds'> {
  readonly chunks: number;
}

interface Known {
  readonly liveRuns: number;
  readonly facts: RunFacts;
  readonly superseded?: Superseded | undefined;
}

/** Footers that one background poll reads to date dead runs. */
const FOOTERS_MAX = 256;

export class ViewLoader {
  readonly #coordinator: CompleteCoordinator;
  readonly #settings: CompactionSettings;
  readonly #dead: DeadRecords;
  readonly #configChanges: () => Promise<ConfigChanges>;
  #known: Map<string, Known> = new Map();

  /** Without `readFooter`, dead bytes are estimated from offsets alone. */
  constructor(coordinator: CompleteCoordinator, settings: CompactionSettings, readFooter?: FooterReader) {
    this.#coordinator = coordinator;
    this.#settings = settings;
    this.#dead = new DeadRecords(coordinator, readFooter);
    this.#configChanges = coordinator.watchConfigs();
  }

  /** `thorough`: read as many footers as it takes. `signal` ends the wait for them. `withStreams`: of every object. */
  async load(force = false, thorough = false, signal?: AbortSignal, withStreams = false): Promise<CompactionView> {
    const objects = await this.#coordinator.listObjects({ state: 'committed' });
    const { now, streams } = await this.#coordinator.stats();
    const changes = await this.#configChanges();
    const { shortestDeadline, changed } = changes;
    this.#forget(changed);
    const deadParts = await this.#dead.inLiveRuns(signal);
    const concerned = objects.filter(({ rewriteBy }) => rewriteBy !== undefined || shortestDeadline < Infinity);
    const deadRuns = await this.#dead.inDeadRuns(concerned, thorough ? Infinity : FOOTERS_MAX, signal);
    const deadOf = ({ key }: ObjectDescription) => [...(deadParts.get(key) ?? []), ...(deadRuns.get(key) ?? [])];
    const configs = await this.#configsOf([...new Set(concerned.flatMap(deadOf).map(({ streamId }) => streamId))]);
    // All tracking of an object is at least what is superseded of it, so only these can be worth a job.
    const tracked = objects.filter(({ liveTrackingBytes: bytes, liveBytes }) => {
      return bytes > 0 && (force || bytes >= liveBytes * this.#settings.trackingRatio);
    });
    const needsStreams = withStreams || tracked.length > 0;
    const known = new Map<string, Known>();
    for (const object of objects) known.set(object.key, await this.#factsOf(object, changes, needsStreams));
    await this.#addSuperseded(known, tracked);
    this.#known = known;
    const loaded = objects.map((object) => {
      const rewriteBy = rewriteByOf(object, deadOf(object), { now, configs, settings: this.#settings });
      const { facts, superseded } = required(known.get(object.key), 'every listed object is known');
      const supersededBytes = [...(superseded?.values() ?? [])].reduce((sum, bytes) => sum + bytes, 0);
      return withFacts({ ...object, rewriteBy }, facts, deadParts.get(object.key) ?? [], supersededBytes);
    });
    loaded.sort((left, right) => left.committedAt - right.committedAt);
    return { now, objects: loaded, shortestDeadline, streams };
  }

  /** Forgets what depends on a config that has changed. */
  #forget(changed: ConfigChanges['changed']): void {
    if (changed !== 'all' && changed.size === 0) return;
    for (const [key, known] of this.#known) {
      const isStale = changed === 'all' || (known.facts.streamIds?.some((streamId) => changed.has(streamId)) ?? true);
      // No object has this many runs. The entry stays, since it tells which streams lose runs with the object.
      if (isStale) this.#known.set(key, { ...known, liveRuns: -1 });
    }
  }

  async #factsOf(object: ObjectDescription, changes: ConfigChanges, needsStreams: boolean): Promise<Known> {
    const { key, liveRuns } = object;
    const { expiryBucket } = this.#settings;
    const known = this.#known.get(key);
    if (known?.liveRuns === liveRuns && (!needsStreams || known.facts.streamIds !== undefined)) {
      return { liveRuns, facts: known.facts };
    }
    const evident = needsStreams ? undefined : evidentFacts(object, changes.sharedConfig, expiryBucket);
    if (evident !== undefined) return { liveRuns, facts: evident };
    const runs = await this.#coordinator.objectRuns(key);
    // A coordinator that ignores filters must not be asked for the streams of each object.
    const configs = changes.known ?? (await this.#configsOf(runs.map(({ streamId }) => streamId)));
    return { liveRuns, facts: runFacts(runs, configs, expiryBucket) };
  }

  /** Deleted streams are left out. */
  async #configsOf(streamIds: readonly number[]): Promise<Map<number, StreamConfig>> {
    const streams = streamIds.length === 0 ? [] : await selectStreams(this.#coordinator, { streamIds });
    return new Map(streams.map(({ streamId, config }) => [streamId, config]));
  }

  async #addSuperseded(known: Map<string, Known>, tracked: readonly ObjectDescription[]): Promise<void> {
    if (tracked.length === 0) return;
    const changed = new Set<number>();
    for (const key of new Set([...this.#known.keys(), ...known.keys()])) {
      const [before, after] = [this.#known.get(key)?.facts, known.get(key)?.facts];
      if (before === after) continue;
      for (const facts of [before, after]) for (const streamId of facts?.streamIds ?? []) changed.add(streamId);
    }
    const tracking = new SupersededTracking(this.#coordinator, changed);
    for (const { key } of tracked) {
      const object = required(known.get(key), 'every listed object is known');
      const streamIds = required(object.facts.streamIds, 'the streams of an object with tracking are loaded');
      known.set(key, { ...object, superseded: await tracking.of(key, streamIds, this.#known.get(key)?.superseded) });
    }
  }
}

/**
 * The facts of an object that can be told without its runs: all streams are alike, and its size leaves no room for a
 * dead page even if every run has only one chunk. That holds for objects of very many small streams.
 */
function evidentFacts(
  { bytes, liveBytes, liveRuns, liveTrackingBytes, firstTimestamp, lastTimestamp }: ObjectDescription,
  shared: StreamConfig | undefined,
  expiryBucket: number,
): RunFacts | undefined {
  if (shared === undefined || shared.cleanup === 'compact') return undefined;
  const className = classOf(shared, lastTimestamp, expiryBucket);
  // A run of tracking alone has no timestamp.
  if (className !== classOf(shared, liveTrackingBytes > 0 ? 0 : firstTimestamp, expiryBucket)) return undefined;
  if (cleanBytesOf(liveBytes, liveRuns, liveRuns) !== bytes) return undefined;
  return { cleanBytes: bytes, chunks: liveRuns, className, keyedParts: new StreamParts(), streamIds: undefined };
}

function withFacts(
  object: ObjectDescription,
  { chunks, cleanBytes, ...facts }: RunFacts,
  dead: readonly DeadPart[],
  supersededBytes: number,
): ObjectFacts {
  const { key, bytes, generation, committedAt, lastTimestamp, rewriteBy, liveRuns, liveBytes } = object;
  const claimed = object.jobId !== undefined;
  const deadBytes = dead.reduce((sum, part) => sum + part.bytes, 0);
  const clean = deadBytes === 0 ? cleanBytes : cleanBytesOf(liveBytes - deadBytes, liveRuns, chunks);
  const sizes = { bytes, liveRuns, liveBytes, supersededBytes, cleanBytes: clean };
  return { key, generation, claimed, committedAt, lastTimestamp, rewriteBy, ...sizes, ...facts };
}

/** Sums runs up by class and, for keyed streams, by stream. */
export function runFacts(runs: readonly FoundRun[], configs: ConfigLookup, expiryBucket: number): RunFacts {
  const classes = new Map<string, number>();
  const keyedParts = new StreamParts();
  const streamIds = new Set<number>();
  let runBytes = 0;
  let chunks = 0;
  for (const run of runs) {
    runBytes += run.byteLength;
    chunks += run.chunks;
    streamIds.add(run.streamId);
    const config = configs.get(run.streamId);
    if (config === undefined) continue;
    const className = classOf(config, run.lastTimestamp, expiryBucket);
    classes.set(className, (classes.get(className) ?? 0) + run.byteLength);
    if (config.cleanup === 'compact') keyedParts.add(run, config.deletionDeadline);
  }
  const [largest] = [...classes].sort(([, left], [, right]) => right - left);
  return {
    cleanBytes: cleanBytesOf(runBytes, runs.length, chunks),
    chunks,
    className: largest?.[0] ?? '',
    keyedParts,
    streamIds: Uint32Array.from(streamIds),
  };
}
