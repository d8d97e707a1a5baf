/**
 * Fills the planners' view from the coordinator. An object's runs are asked for once, and again only when some of them
 * have died: a poll of a quiet store costs one listing.
 */
import type { Coordinator, FoundRun, ObjectDescription } from '../coordinator/coordinator.ts';
import type { StreamConfig } from '../record/stream-config.ts';
import { type DeadPart, DeadRecords, type FooterReader } from './dead-records.ts';
import { rewriteByOf } from './deadlines.ts';
import type { CompactionSettings } from './settings.ts';
import { classOf } from './stream-class.ts';
import { neededTracking, runName } from './tracking-runs.ts';
import { cleanBytesOf, type CompactionView, type KeyedPart, type ObjectFacts } from './view.ts';

/** What an object's runs say, as long as none of them dies and no config changes. */
interface RunFacts extends Pick<ObjectFacts, 'cleanBytes' | 'className' | 'keyedParts' | 'streamIds'> {
  readonly chunks: number;
}

interface Known {
  readonly liveRuns: number;
  readonly facts: RunFacts;
}

/** Footers that one background poll reads to date dead runs. */
const FOOTERS_MAX = 256;

export class ViewLoader {
  readonly #coordinator: Coordinator;
  readonly #settings: CompactionSettings;
  readonly #dead: DeadRecords;
  #known: Map<string, Known> = new Map();
  #configs: Map<number, StreamConfig> = new Map();

  /** Without `readFooter`, dead bytes are estimated from offsets alone. */
  constructor(coordinator: Coordinator, settings: CompactionSettings, readFooter?: FooterReader) {
    this.#coordinator = coordinator;
    this.#settings = settings;
    this.#dead = new DeadRecords(coordinator, readFooter);
  }

  /** `thorough`: read as many footers as it takes. `signal` ends the wait for them. */
  async load(force = false, thorough = false, signal?: AbortSignal): Promise<CompactionView> {
    const objects = await this.#coordinator.listObjects({ state: 'committed' });
    const { now } = await this.#coordinator.stats();
    await this.#loadConfigs();
    let shortestDeadline = Infinity;
    for (const config of this.#configs.values()) {
      shortestDeadline = Math.min(shortestDeadline, config.deletionDeadline ?? Infinity);
    }
    const deadParts = await this.#dead.inLiveRuns(this.#configs.keys(), signal);
    const concerned = objects.filter(({ rewriteBy }) => rewriteBy !== undefined || shortestDeadline < Infinity);
    const deadRuns = await this.#dead.inDeadRuns(concerned, thorough ? Infinity : FOOTERS_MAX, signal);
    const rules = { now, configs: this.#configs, settings: this.#settings };
    const known = new Map<string, Known>();
    const loaded: ObjectFacts[] = [];
    const needed = new Map<number, ReadonlySet<string>>();
    for (const object of objects) {
      const { liveRuns, facts } = await this.#factsOf(object);
      known.set(object.key, { liveRuns, facts });
      const superseded = await this.#supersededBytes(object, needed, force);
      const dead = deadParts.get(object.key) ?? [];
      const rewriteBy = rewriteByOf(object, [...dead, ...(deadRuns.get(object.key) ?? [])], rules);
      loaded.push(withFacts({ ...object, rewriteBy }, facts, dead, superseded));
    }
    this.#known = known;
    loaded.sort((left, right) => left.committedAt - right.committedAt);
    return { now, objects: loaded, shortestDeadline };
  }

  /** Forgets what depends on a config that has changed. New streams change nothing. */
  async #loadConfigs(): Promise<void> {
    const configs = new Map<number, StreamConfig>();
    for (const { streamId, config } of await this.#coordinator.streams()) {
      configs.set(streamId, config);
      const before = this.#configs.get(streamId);
      if (before !== undefined && JSON.stringify(before) !== JSON.stringify(config)) this.#known.clear();
    }
    this.#configs = configs;
  }

  async #factsOf(object: ObjectDescription): Promise<Known> {
    const known = this.#known.get(object.key);
    if (known?.liveRuns === object.liveRuns) return known;
    const runs = await this.#coordinator.objectRuns(object.key);
    return { liveRuns: object.liveRuns, facts: runFacts(runs, this.#configs, this.#settings.expiryBucket) };
  }

  /** Asked for only where it can be worth a job: all tracking of an object is at least what is superseded of it. */
  async #supersededBytes(
    object: ObjectDescription,
    needed: Map<number, ReadonlySet<string>>,
    force: boolean,
  ): Promise<number> {
    const { liveTrackingBytes, liveBytes } = object;
    if (liveTrackingBytes === 0) return 0;
    if (!force && liveTrackingBytes < liveBytes * this.#settings.trackingRatio) return 0;
    let superseded = 0;
    for (const run of await this.#coordinator.objectRuns(object.key)) {
      if (run.trackingBytes === 0 || !this.#configs.has(run.streamId)) continue;
      let names = needed.get(run.streamId);
      if (names === undefined) {
        names = new Set((await neededTracking(this.#coordinator, run.streamId)).map(runName));
        needed.set(run.streamId, names);
      }
      if (!names.has(runName(run))) superseded += run.trackingBytes;
    }
    return superseded;
  }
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
export function runFacts(
  runs: readonly FoundRun[],
  configs: ReadonlyMap<number, StreamConfig>,
  expiryBucket: number,
): RunFacts {
  const classes = new Map<string, number>();
  const keyed = new Map<number, KeyedPart>();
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
    if (config.cleanup === 'compact') keyed.set(run.streamId, joined(keyed.get(run.streamId), run, config));
  }
  const [largest] = [...classes].sort(([, left], [, right]) => right - left);
  return {
    cleanBytes: cleanBytesOf(runBytes, runs.length, chunks),
    chunks,
    className: largest?.[0] ?? '',
    keyedParts: [...keyed.values()],
    streamIds: Uint32Array.from(streamIds),
  };
}

function joined(part: KeyedPart | undefined, run: FoundRun, { deletionDeadline }: StreamConfig): KeyedPart {
  const { streamId, firstOffset, endOffset, byteLength, records } = run;
  const firstTimestamp = records === 0 ? Infinity : run.firstTimestamp;
  if (part === undefined) {
    return { streamId, firstOffset, endOffset, bytes: byteLength, records, firstTimestamp, deletionDeadline };
  }
  return {
    streamId,
    firstOffset: Math.min(part.firstOffset, firstOffset),
    endOffset: Math.max(part.endOffset, endOffset),
    bytes: part.bytes + byteLength,
    records: part.records + records,
    firstTimestamp: Math.min(part.firstTimestamp, firstTimestamp),
    deletionDeadline,
  };
}
