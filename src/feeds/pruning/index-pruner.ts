/**
 * Has the dead entries taken out of the indexes of feeds. A sample tells when that is due, so nothing has to be counted
 * as records are removed, or remembered over a restart.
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

/** What an interruption wastes, unless one object holds more of an index. */
const PART_BYTES: number = 4 * MIB;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { attempt: 8 };

export class IndexPruner implements Pruner {
  readonly #parts: PrunerHost;
  readonly #segments: RunAccess;
  #background: Promise<void> | undefined;
  #lookedAt = -Infinity;
  /** What the store was like before the last pass, if that left nothing undone. */
  #settledState: string | undefined;

  constructor(parts: PrunerHost, segments: RunAccess) {
    this.#parts = parts;
    this.#segments = segments;
  }

  /** Starts a pass if it is time and the store has changed. It runs beside the rounds, which have deadlines to meet. */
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

  /** One pass over all feeds. Never rejects; `planned` counts what it left undone. */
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
  /** All who work side by side wait for it: otherwise each would take a slice in every turn of the event loop. */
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

  /** The deadest come first, so that processes which are too short for a whole pass do not all repeat its start. */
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

  /** Objects are not leased while their entries are judged. What other jobs have moved is left to the next pass. */
  async #committed(keys: readonly string[]): Promise<string[]> {
    const classes = await this.#parts.coordinator.classifyKeys(keys);
    const committed = keys.filter((_, at) => classes[at] === 'committed');
    if (committed.length < keys.length) this.#round.planned += 1;
    return committed;
  }

  /** A failure costs only its own feed or part. */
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
