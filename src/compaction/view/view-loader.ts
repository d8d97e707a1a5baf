/**
 * Loads the planners' view from the coordinator, in slices. Each load lists all objects, but reads their details only
 * where something has changed since the previous load.
 */
import { required } from '../../base/assert.ts';
import { Slicer } from '../../base/slices.ts';
import { CHANGED_STREAMS_MAX, type ConfigChanges, watchConfigs } from '../../coordinator/configs.ts';
import type { Coordinator, ObjectDescription } from '../../coordinator/coordinator.ts';
import { isInlineKey } from '../../coordinator/object-key.ts';
import { unlessAborted } from '../../errors/aborted.ts';
import { decodeGeneration, hasBlooms } from '../../record/generation.ts';
import { DeadRecords, type FooterReader } from './dead-records.ts';
import { DeadRuns } from './dead-runs.ts';
import { orphanedDeadlineOf, rewriteByOf } from './deadlines.ts';
import { KnownObjects } from './known-objects.ts';
import type { CompactionSettings } from '../common/settings.ts';
import { SupersededTracking } from './superseded-tracking.ts';
import { configsOf, type Poll } from './view-poll.ts';
import { cleanBytesOf } from '../common/sizes.ts';
import type { CompactionView, ObjectFacts } from './view.ts';

/** The most footers that a background round reads to find the streams of dead runs. */
const FOOTERS_MAX = 256;
const OBJECT_WORK = 4;

/** The caller must wait for one view before it loads the next. */
export class ViewLoader {
  readonly #coordinator: Coordinator;
  readonly #settings: CompactionSettings;
  readonly #readFooter: FooterReader | undefined;
  readonly #showsInline: boolean;
  readonly #configChanges: () => Promise<ConfigChanges>;
  readonly #known: KnownObjects;
  readonly #deadRecords = new DeadRecords();
  readonly #deadRuns = new DeadRuns();
  readonly #tracking = new SupersededTracking();
  /**
   * Whether configs have changed that no finished load has applied. The coordinator reports a change only once, so
   * after a failed load the next one treats all configs as changed.
   */
  #isBehind = true;

  /**
   * Without `readFooter`, a run's dead bytes are estimated from the share of its offsets that were removed. With
   * `showsInline`, views list all inline objects, even the newest, which planners do not need.
   */
  constructor(coordinator: Coordinator, settings: CompactionSettings, readFooter?: FooterReader, showsInline = false) {
    this.#showsInline = showsInline;
    this.#coordinator = coordinator;
    this.#settings = settings;
    this.#readFooter = readFooter;
    this.#configChanges = watchConfigs(coordinator);
    this.#known = new KnownObjects(settings.expiryBucket);
  }

  /**
   * Loads a view. With `force`, it looks for replaced tracking even in objects that hold little tracking. `thorough`
   * lifts the limit `FOOTERS_MAX`, and `signal` ends the wait for footers. `withStreams` makes sure that every object
   * has its `streamIds`.
   */
  async load(force = false, thorough = false, signal?: AbortSignal, withStreams = false): Promise<CompactionView> {
    const committed = await this.#coordinator.listObjects({ state: 'committed' });
    const listed = this.#showsInline ? committed : withoutNewestInline(committed);
    const { now, streams } = await this.#coordinator.stats();
    const poll = await this.#poll(new Map(listed.map((object) => [object.key, object])), signal);
    const deadParts = await this.#deadRecords.load(poll);
    const deadRuns = await this.#deadRuns.load(poll, thorough ? Infinity : FOOTERS_MAX);
    // An object is rewritten when `trackingRatio` of it is tracking that later snapshots replace. So objects with less
    // tracking than that in total need not be examined.
    const tracked = listed.filter(({ liveTrackingBytes: bytes, liveBytes }) => {
      return bytes > 0 && (force || bytes >= liveBytes * this.#settings.trackingRatio);
    });
    const facts = await this.#known.load(poll, withStreams || tracked.length > 0);
    this.#isBehind = false;
    const superseded = await this.#tracking.load(poll, tracked, facts, force);
    const objects: ObjectFacts[] = [];
    for (const object of listed) {
      const { key, bytes, committedAt, lastTimestamp, liveRuns, liveBytes } = object;
      const { className, keyedParts, streamIds, extraChunks, hasZstd } = required(facts.get(key), 'objects have facts');
      const parts = deadParts.get(key) ?? [];
      const deadBytes = parts.reduce((sum, part) => sum + part.bytes, 0);
      const dead = [deadRuns.get(key), ...parts.map(({ dates }) => dates)].filter((dates) => dates !== undefined);
      const { merges, keyState, isPacked } = decodeGeneration(object.generation);
      objects.push({
        key,
        bytes,
        merges,
        keyState,
        isPacked,
        awaitsPacking: hasZstd && !isPacked,
        awaitsBlooms: hasZstd && isPacked && !hasBlooms(object.generation),
        committedAt,
        lastTimestamp,
        liveRuns,
        liveBytes,
        className,
        keyedParts,
        streamIds,
        leased: object.jobId !== undefined || isInlineKey(key),
        rewriteBy: rewriteByOf(object, dead, now, this.#settings),
        orphanedDeadline: orphanedDeadlineOf(object, dead),
        cleanBytes: cleanBytesOf(liveBytes - deadBytes, liveRuns, liveRuns + extraChunks),
        supersededBytes: superseded.get(key) ?? 0,
      });
      await poll.slicer.spend(OBJECT_WORK + parts.length);
    }
    objects.sort((left, right) => left.committedAt - right.committedAt);
    return { now, objects, shortestDeadline: poll.shortestDeadline, streams };
  }

  /** Makes the next view read these objects again, however little of them has changed. */
  forget(keys: readonly string[]): void {
    this.#known.forget(keys);
  }

  async #poll(objects: Poll['objects'], signal: AbortSignal | undefined): Promise<Poll> {
    const slicer = new Slicer();
    await slicer.spend(OBJECT_WORK * objects.size);
    const { changed, ...rules } = await this.#configChanges();
    // An unreadable object must not stop the planning for all others. A job on that object will report the error.
    const footer: Poll['footer'] = (key, keep) =>
      unlessAborted(signal, async () => this.#readFooter?.(key, keep)).catch(() => undefined);
    const poll: Poll = { ...rules, coordinator: this.#coordinator, slicer, objects, footer, changed: 'all' };
    const wasBehind = this.#isBehind;
    this.#isBehind ||= changed === 'all' || changed.size > 0;
    if (wasBehind || changed === 'all' || changed.size > CHANGED_STREAMS_MAX) return poll;
    const configs = await configsOf(poll, [...changed]);
    return { ...poll, changed: new Map([...changed].map((streamId) => [streamId, configs.get(streamId)])) };
  }
}

/**
 * Leaves out the inline objects that are newer than all other objects. Planners never take an inline object as an
 * input, but must see the older ones, whose runs may precede runs of other objects.
 */
function withoutNewestInline(objects: readonly ObjectDescription[]): ObjectDescription[] {
  const latest = objects.reduce((at, { key, committedAt }) => (isInlineKey(key) ? at : Math.max(at, committedAt)), 0);
  return objects.filter(({ committedAt }) => committedAt <= latest);
}
