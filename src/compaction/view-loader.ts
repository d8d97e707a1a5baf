/**
 * Fills the planners' view from the coordinator. An object's runs are asked for once, and again only when some of them
 * have died: a poll of a quiet store costs one listing.
 */
import type { Coordinator, FoundRun, ObjectDescription } from '../coordinator/coordinator.ts';
import type { StreamConfig } from '../record/stream-config.ts';
import { type DeadPart, DeadRecords, type FooterReader } from './dead-records.ts';
import type { CompactionSettings } from './settings.ts';
import { classOf } from './stream-class.ts';
import { neededTracking, runName } from './tracking-runs.ts';
import { cleanBytesOf, type CompactionView, type KeyedPart, type ObjectFacts } from './view.ts';

/** What an object's runs say, as long as none of them dies and no config changes. */
export interface RunFacts extends Pick<ObjectFacts, 'cleanBytes' | 'className' | 'keyedParts' | 'streamIds'> {
  readonly chunks: number;
}

interface Known {
  readonly liveRuns: number;
  readonly facts: RunFacts;
}

/** Footers that one background poll reads to find records that died before their stream had a deadline. */
const AUDITS_MAX = 256;

export class ViewLoader {
  readonly #coordinator: Coordinator;
  readonly #settings: CompactionSettings;
  readonly #dead: DeadRecords;
  #known: Map<string, Known> = new Map();
  #configs: Map<number, StreamConfig> = new Map();
  /** By object: the shortest deadline among its dead runs when it was audited, or `Infinity`. */
  #audited: Map<string, number> = new Map();

  /** Without `readFooter`, dead bytes are estimated from offsets alone. */
  constructor(coordinator: Coordinator, settings: CompactionSettings, readFooter?: FooterReader) {
    this.#coordinator = coordinator;
    this.#settings = settings;
    this.#dead = new DeadRecords(coordinator, readFooter);
  }

  /** `thorough`: read as many footers as it takes. */
  async load(force = false, thorough = false): Promise<CompactionView> {
    const { now } = await this.#coordinator.stats();
    const objects = await this.#coordinator.listObjects({ state: 'committed' });
    await this.#loadConfigs();
    const shortestDeadline = this.#shortestDeadline(this.#configs.keys());
    const deadParts = await this.#dead.inLiveRuns(this.#configs.keys());
    await this.#audit(objects, shortestDeadline === Infinity ? 0 : thorough ? Infinity : AUDITS_MAX);
    const known = new Map<string, Known>();
    const loaded: ObjectFacts[] = [];
    const needed = new Map<number, ReadonlySet<string>>();
    for (const object of objects) {
      const { liveRuns, facts } = await this.#factsOf(object);
      known.set(object.key, { liveRuns, facts });
      const superseded = await this.#supersededBytes(object, needed, force);
      loaded.push(this.#describe(object, facts, deadParts.get(object.key) ?? [], superseded));
    }
    this.#known = known;
    loaded.sort((left, right) => left.committedAt - right.committedAt);
    return { now, objects: loaded, shortestDeadline };
  }

  #describe(object: ObjectDescription, facts: RunFacts, dead: readonly DeadPart[], superseded: number): ObjectFacts {
    const { key, bytes, generation, committedAt, lastTimestamp, liveRuns, liveBytes } = object;
    const { chunks, className, keyedParts, streamIds } = facts;
    const deadBytes = dead.reduce((sum, part) => sum + part.bytes, 0);
    const deadline = Math.min(
      this.#shortestDeadline(dead.map(({ streamId }) => streamId)),
      this.#audited.get(key) ?? Infinity,
    );
    return {
      key,
      bytes,
      generation,
      committedAt,
      lastTimestamp,
      liveRuns,
      liveBytes,
      className,
      keyedParts,
      streamIds,
      claimed: object.jobId !== undefined,
      // A death that the coordinator has not dated was no earlier than the commit.
      rewriteBy: object.rewriteBy ?? (deadline === Infinity ? undefined : committedAt + deadline),
      cleanBytes: deadBytes === 0 ? facts.cleanBytes : cleanBytesOf(liveBytes - deadBytes, liveRuns, chunks),
      supersededBytes: superseded,
    };
  }

  #shortestDeadline(streamIds: Iterable<number>): number {
    let shortest = Infinity;
    for (const streamId of streamIds) {
      shortest = Math.min(shortest, this.#configs.get(streamId)?.deletionDeadline ?? Infinity);
    }
    return shortest;
  }

  /** Once for each object is enough: what dies under a deadline is dated by the coordinator. */
  async #audit(objects: readonly ObjectDescription[], footersMax: number): Promise<void> {
    const audited = new Map<string, number>();
    let footers = 0;
    for (const object of objects) {
      let deadline = this.#audited.get(object.key);
      if (deadline === undefined && object.rewriteBy === undefined && footers < footersMax) {
        footers += 1;
        const streamIds = await this.#dead.streamsOfDeadRuns(object);
        deadline = streamIds && this.#shortestDeadline(streamIds);
      }
      if (deadline !== undefined) audited.set(object.key, deadline);
    }
    this.#audited = audited;
  }

  /** Forgets what depends on a config that has changed. New streams change nothing. */
  async #loadConfigs(): Promise<void> {
    const configs = new Map<number, StreamConfig>();
    for (const { streamId, config } of await this.#coordinator.streams()) {
      configs.set(streamId, config);
      const before = this.#configs.get(streamId);
      if (before === undefined || JSON.stringify(before) === JSON.stringify(config)) continue;
      this.#known.clear();
      if (before.deletionDeadline !== config.deletionDeadline) this.#audited.clear();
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
