/**
 * Starts the compaction jobs that turn dead entries into gaps. A sample of each index tells when that is due, so the
 * store need not count removed records, or remember anything over a restart. A *part* is a group of the index's objects
 * that one job rewrites, and a *pass* checks the index of every feed once and prunes those that are due.
 *
 * A job turns the dead positions between two live entries into at most three gaps: a *lost gap* from the first to the
 * last lost position, and a quiet gap on either side. That still tells exactly whether a consumer has missed anything
 * before its next record. Storing for each position whether it is lost would keep the index from shrinking where
 * records removed by retention alternate with records removed by key compaction. A stored gap counts as lost unless a
 * flag marks it as quiet. So if the flag is ever dropped, readers get a needless report of missed records, and no loss
 * is hidden.
 */
import { PAGE_BYTES } from '../../base/bytes.ts';
import { Slicer } from '../../base/slices.ts';
import { unlessAborted } from '../../errors/aborted.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { MIB } from '../../limits/limits.ts';
import { INDEX_NAME_PREFIX } from '../../record/feed-definition.ts';
import type { Pruner, PrunerHost, Pruning } from '../../compaction/agent.ts';
import type { JobReport } from '../../compaction/job/job-run.ts';
import { culpritOf } from '../../compaction/job/resting-inputs.ts';
import { codedError, type Round } from '../../compaction/job/round.ts';
import type { CompactionView } from '../../compaction/view/view.ts';
import type { Judging, RunAccess } from './entry-judge.ts';
import { findDeadEntries, type IndexPart, indexParts, sampleIndex } from './index-parts.ts';

/**
 * The most bytes of the index in one part, which bounds the work that an interrupted job wastes. A part that consists
 * of a single object may be larger.
 */
const PART_BYTES: number = 4 * MIB;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { attempt: 8 };

export class IndexPruner implements Pruner {
  readonly #parts: PrunerHost;
  readonly #segments: RunAccess;
  #background: Promise<void> | undefined;
  #lookedAt = -Infinity;
  /**
   * A summary of the store's objects before the last pass, if that pass finished its work. `tend` starts no new pass
   * while the objects still match this summary.
   */
  #settledState: string | undefined;

  constructor(parts: PrunerHost, segments: RunAccess) {
    this.#parts = parts;
    this.#segments = segments;
  }

  /**
   * Starts a pass, unless one is running, the last began less than `maxFirstGenerationAge` ago, or the last left no
   * work and the store's objects have not changed since. The pass runs in the background, so that it does not delay the
   * caller's other compaction jobs, some of which must erase removed records by a deadline.
   */
  tend({ now, objects, streams }: CompactionView, pruning: Pruning): void {
    const isEarly = now >= this.#lookedAt && now < this.#lookedAt + this.#parts.settings.maxFirstGenerationAge;
    if (isEarly || this.#background !== undefined || objects.length === 0) return;
    const bytes = objects.reduce((sum, { liveBytes, cleanBytes }) => sum + liveBytes + cleanBytes, 0);
    const state = `${streams} ${bytes} ${objects.at(-1)?.key}`;
    if (state === this.#settledState) return;
    this.#lookedAt = now;
    this.#background = this.prune(pruning).then(({ planned }) => {
      this.#settledState = planned === 0 ? state : undefined;
      this.#background = undefined;
    });
  }

  async settled(): Promise<void> {
    await this.#background;
  }

  /** Runs one pass over all feeds. It never rejects. `planned` in the result counts the work that it left undone. */
  async prune(pruning: Pruning): Promise<Round> {
    return new Pass(this.#parts, this.#segments, pruning).run();
  }
}

class Pass {
  readonly #parts: PrunerHost;
  readonly #pruning: Pruning;
  readonly #judging: Judging;
  readonly #round = { planned: 0, reports: [] as JobReport[], errors: [] as MillraceError[] };
  readonly #slicer = new Slicer();
  /**
   * The pause that all concurrent lookups share. With a pause each, they would together hold up the event loop for
   * long.
   */
  #pause: Promise<void> | undefined;

  constructor(parts: PrunerHost, segments: RunAccess, pruning: Pruning) {
    this.#parts = parts;
    this.#pruning = pruning;
    this.#judging = { coordinator: parts.coordinator, segments, spend: (work) => this.#spend(work) };
  }

  async run(): Promise<Round> {
    const indexes = await this.#attempt(() => this.#parts.coordinator.streams({ prefix: INDEX_NAME_PREFIX }));
    for (const { streamId } of indexes ?? []) {
      for (const part of (await this.#attempt(() => this.#dueParts(streamId))) ?? []) await this.#prune(streamId, part);
    }
    return this.#round;
  }

  /**
   * Returns all parts if the index takes at least 4 KiB and `dirtyRatio` of its sample is dead, and otherwise none.
   * Those with the largest share of dead entries come first, because processes that exit before a pass ends would
   * otherwise all repeat the same first parts. A forced pass takes no sample, and gets all parts in the order of
   * positions.
   */
  async #dueParts(streamId: number): Promise<IndexPart[]> {
    const { settings, limits } = this.#parts;
    const maxBytes = Math.min(PART_BYTES, settings.maxBytes);
    const parts = await indexParts(this.#judging, streamId, { maxInputs: limits.streamInputs, maxBytes });
    if (this.#pruning.force === true) return parts;
    if (parts.reduce((sum, { bytes }) => sum + bytes, 0) < PAGE_BYTES) return [];
    await sampleIndex(this.#judging, parts);
    const share = deadShare({ sample: parts.flatMap(({ sample }) => sample) });
    if (share === 0 || share < settings.dirtyRatio) return [];
    return parts.sort((left, right) => deadShare(right) - deadShare(left));
  }

  async #prune(streamId: number, part: IndexPart): Promise<void> {
    const dead = await this.#attempt(async () => {
      const keys = await this.#committed(part.keys);
      const runs = part.runs.filter(({ objectKey }) => keys.includes(objectKey));
      return findDeadEntries(this.#judging, runs).catch(async (error: unknown) => {
        const isMissing = isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND');
        if (isMissing && (await this.#committed([String(culpritOf(error))])).length === 0) return undefined;
        throw error;
      });
    });
    if (dead === undefined || dead.size === 0) return;
    const inputKeys = await this.#attempt(() => this.#committed(part.keys));
    if (inputKeys === undefined || inputKeys.length === 0) return;
    const range = { from: streamId, to: streamId + 1 };
    const report = await this.#pruning
      .run({ kind: 'rewrite', inputKeys, hints: { reason: 'dead feed entries' }, range }, dead)
      .catch((error: unknown) => void this.#round.errors.push(codedError(error)));
    if (report === undefined) this.#round.planned += 1;
    else this.#round.reports.push(report);
  }

  /**
   * Returns the keys whose objects are still in use. Objects are not locked while their entries are checked, so other
   * compaction jobs may have replaced some. The entries of those are left to the next pass.
   */
  async #committed(keys: readonly string[]): Promise<string[]> {
    const classes = await this.#parts.coordinator.classifyKeys(keys);
    const committed = keys.filter((_, at) => classes[at] === 'committed');
    if (committed.length < keys.length) this.#round.planned += 1;
    return committed;
  }

  /**
   * Runs `work`. If that fails, it notes the error and returns `undefined`, so that the pass goes on to the next part
   * or feed.
   */
  async #attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      await this.#spend(WORK.attempt);
      return await unlessAborted(this.#pruning.signal, work);
    } catch (error) {
      this.#round.planned += 1;
      if (isMillraceError(error, 'ERR_MILLRACE_ABORTED')) return undefined;
      this.#round.errors.push(codedError(error));
      this.#parts.failed(error);
      return undefined;
    }
  }

  #spend(work: number): Promise<void> | undefined {
    const { signal, isOver } = this.#pruning;
    if (signal.aborted || isOver?.() === true) throw new MillraceError('ERR_MILLRACE_ABORTED', 'the job was cancelled');
    return (this.#pause ??= this.#slicer.spend(work)?.then(() => (this.#pause = undefined)));
  }
}

function deadShare({ sample }: Pick<IndexPart, 'sample'>): number {
  return sample.filter(({ isDead }) => isDead).length / Math.max(1, sample.length);
}
