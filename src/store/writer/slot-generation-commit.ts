/**
 * The way of a sealed slot generation into a store without a WAL. That is one commit, unless a publisher has reached
 * some of its ids through another process. The coordinator then refuses their runs, which are flushed again without
 * duplicates and conflicting records before any later slot generation is committed.
 */
import { deletedBeforeCommit, type RunOutcome, type RunOutcomes } from '../../append/commit-durability.ts';
import { DUPLICATE, isDuplicate } from '../../append/durability.ts';
import type { Lane } from '../../append/lane.ts';
import { partitionPoint } from '../../publishers/refused-ids.ts';
import { inSlices, type Sliced, visit } from '../../base/slices.ts';
import type { CommitAnswer, PendingLastId } from '../../coordinator/coordinator.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { FlushedRun } from '../../flush/flush-job.ts';
import type { KeptRange, KeptRuns } from '../../flush/kept-frames.ts';
import type { LocalBatch } from '../../flush/local-batches.ts';
import type { LocalPendingIds } from '../../flush/local-pending-ids.ts';
import type { LocalSlotGeneration } from '../../flush/scheduler.ts';
import type { SpannedPendingId, SlotGenerationNotes } from '../../tracking/shared-slot-generation.ts';
import type { SlotGenerationResends, RefusedPendingIds } from '../../publishers/diskless/resends.ts';

type Range = Pick<KeptRange, 'from' | 'to'>;

/** The records of a run that are not known to be duplicates, by their offsets in the ring. */
interface Content {
  readonly ranges: readonly KeptRange[];
  readonly pendingIds: readonly SpannedPendingId[];
}

/** The records of one pending id that are left out. They are duplicates, unless the pending id is refused. */
interface Dropped {
  readonly streamId: number;
  readonly ranges: readonly Range[];
  readonly refused: MillraceError | undefined;
}

/** Makes a pending id that every coordinator refuses, since the publisher has a last id. */
const REFUTED = { previousId: undefined, firstId: 0 } as const;

export class SlotGenerationCommit implements LocalSlotGeneration {
  batches: readonly LocalBatch[];
  kept: KeptRuns | undefined;
  readonly #notes: SlotGenerationNotes;
  readonly #resends: SlotGenerationResends;
  readonly #lane: Pick<Lane, 'countDuplicates'>;
  #pendingIds: LocalPendingIds;
  /** By `keyOf` the stream and the pending id's offset. */
  readonly #dropped = new Map<string, Dropped>();
  readonly #outcomes = new Map<number, RunOutcome[]>();
  /** Of the runs that were refused, by `keyOf` their stream and start. A run keeps its start. */
  readonly #contents = new Map<string, Content>();

  constructor(notes: SlotGenerationNotes, resends: SlotGenerationResends, lane: Pick<Lane, 'countDuplicates'>) {
    this.#pendingIds = notes.pendingIds;
    this.batches = notes.batches;
    this.#notes = notes;
    this.#resends = resends;
    this.#lane = lane;
  }

  /** An id that passed those of an earlier conflict would make their resend look like a duplicate. */
  get pendingIds(): LocalPendingIds {
    const checked = (streamId: number, pendingId: PendingLastId): PendingLastId =>
      this.#resends.conflict(streamId, pendingId.reference) === undefined ? pendingId : { ...pendingId, ...REFUTED };
    return new Map(
      [...this.#pendingIds].map(([id, pendingIds]) => [id, pendingIds.map((pendingId) => checked(id, pendingId))]),
    );
  }

  /** Complete once `settle` has resolved with true. */
  get outcomes(): RunOutcomes {
    return this.#outcomes;
  }

  async settle(runs: readonly FlushedRun[], answer: CommitAnswer | undefined): Promise<boolean> {
    const refused = runs.filter((_, index) => answer?.runs[index]?.refused === true);
    // First, because the call is repeated if this fails.
    const lastIds = refused.length === 0 ? undefined : await this.#lastIds(refused);
    await inSlices(this.#noteOutcomes(runs, answer));
    if (lastIds !== undefined && (await inSlices(this.#keep(refused, lastIds)))) return false;
    for (const { streamId, ranges, refused: error } of this.#dropped.values()) {
      const fate = error === undefined ? { shift: DUPLICATE } : { refused: error };
      for (const { from } of ranges) this.#outcomes.getOrInsert(streamId, []).push({ localOffset: from, ...fate });
      if (error === undefined) for (const { from, to } of ranges) this.#lane.countDuplicates(to - from);
    }
    if (this.kept !== undefined)
      for (const [streamId, all] of this.#outcomes) this.#outcomes.set(streamId, joined(all));
    return true;
  }

  /** By `keyOf` stream and reference. */
  async #lastIds(runs: readonly FlushedRun[]): Promise<Map<string, number | undefined>> {
    const publishers = new Map<string, RefusedPendingIds>();
    for (const run of runs) {
      const { streamId } = run;
      for (const pendingId of this.#contentOf(run).pendingIds) {
        const { reference } = pendingId;
        const publisher = publishers.getOrInsert(keyOf(streamId, reference), { streamId, reference, pendingIds: [] });
        publisher.pendingIds.push(pendingId);
      }
    }
    await this.#resends.judge([...publishers.values()]);
    return new Map([...publishers].map(([key, { lastPublished }]) => [key, lastPublished?.publishingId]));
  }

  #noteOutcomes(runs: readonly FlushedRun[], answer: CommitAnswer | undefined): Sliced<void> {
    return visit(runs, 1, (run, index) => {
      const { streamId, localOffset } = run;
      const { firstOffset, refused } = answer?.runs[index] ?? {};
      if (refused === true) return;
      if (this.kept === undefined) {
        if (firstOffset !== undefined)
          this.#outcomes.getOrInsert(streamId, []).push({ localOffset, shift: firstOffset - localOffset });
      } else if (firstOffset !== undefined) {
        for (const { from, at } of this.#contentOf(run).ranges) {
          this.#outcomes
            .getOrInsert(streamId, [])
            .push({ localOffset: from, shift: firstOffset - localOffset + at - from });
        }
      } else if (!this.#isOfBatch(run)) {
        const error = deletedBeforeCommit(streamId);
        for (const { from } of this.#contentOf(run).ranges) {
          this.#outcomes.getOrInsert(streamId, []).push({ localOffset: from, refused: error });
        }
      }
    });
  }

  #isOfBatch({ streamId, localOffset }: FlushedRun): boolean {
    return this.batches.some(({ parts }) =>
      parts.some((part) => part.streamId === streamId && part.localOffset === localOffset && part.records > 0),
    );
  }

  /** Prepares the next flush. Returns whether anything is left for it. */
  *#keep(refused: readonly FlushedRun[], lastIds: Map<string, number | undefined>): Sliced<boolean> {
    const kept = new Map<number, KeptRange[][]>();
    const pending = new Map<number, PendingLastId[]>();
    for (const run of refused) {
      const { streamId, localOffset } = run;
      const content = this.#contentOf(run);
      const holes: Range[] = [];
      const pendingIds: SpannedPendingId[] = [];
      for (const pendingId of content.pendingIds) {
        const key = keyOf(streamId, pendingId.reference);
        const rest = this.#restOf(streamId, pendingId, lastIds.get(key), holes);
        yield 1 + pendingId.spans.length;
        if (rest === undefined) continue;
        pendingIds.push(rest);
        lastIds.set(key, rest.publishingId);
      }
      const ranges = rangesWithout(content.ranges, holes, localOffset);
      this.#contents.set(keyOf(streamId, localOffset), { ranges, pendingIds });
      if (ranges.length > 0) kept.getOrInsert(streamId, []).push(ranges);
      for (const pendingId of pendingIds) {
        const { from, at } = ranges[partitionPoint(ranges, ({ to }) => to <= pendingId.offset)] as KeptRange;
        pending.getOrInsert(streamId, []).push({ ...pendingId, offset: pendingId.offset - from + at });
      }
    }
    this.kept = kept;
    this.#pendingIds = pending;
    this.batches = this.batches.filter(({ isJudged }) => !isJudged);
    return kept.size > 0 || this.batches.length > 0;
  }

  /** What is flushed again of a pending id. Its other records are added to `holes`. */
  #restOf(
    streamId: number,
    pendingId: SpannedPendingId,
    lastId: number | undefined,
    holes: Range[],
  ): SpannedPendingId | undefined {
    const refused = this.#resends.conflict(streamId, pendingId.reference);
    const count = holes.length;
    const rest = pendingIdAfter(pendingId, refused === undefined ? lastId : Infinity, holes);
    const key = keyOf(streamId, pendingId.offset);
    const ranges = holes.slice(count).concat(this.#dropped.get(key)?.ranges ?? []);
    this.#dropped.set(key, { streamId, ranges, refused });
    return rest;
  }

  #contentOf({ streamId, localOffset: from, nextOffset }: FlushedRun): Content {
    const known = this.#contents.get(keyOf(streamId, from));
    if (known !== undefined) return known;
    const to = from + nextOffset;
    const pendingIds = this.#notes.pendingIds.get(streamId) ?? [];
    const countBelow = (end: number): number => partitionPoint(pendingIds, ({ offset }) => offset < end);
    return { ranges: [{ from, to, at: from }], pendingIds: pendingIds.slice(countBelow(from), countBelow(to)) };
  }
}

/** The pending id of the records above `previousId`, if there are any. The others are added to `holes`. */
function pendingIdAfter(
  pendingId: SpannedPendingId,
  previousId: number | undefined,
  holes: Range[],
): SpannedPendingId | undefined {
  const spans = pendingId.spans.flatMap(({ firstId, offset, records }) => {
    const stored = Math.max(0, Math.min(records, (previousId ?? -1) - firstId + 1));
    if (stored > 0) holes.push({ from: offset, to: offset + stored });
    return stored === records ? [] : { firstId: firstId + stored, offset: offset + stored, records: records - stored };
  });
  return spans[0] && { ...pendingId, previousId, firstId: spans[0].firstId, spans };
}

/** What the holes leave of the ranges, numbered from `at` on. Each hole lies within one range. */
function rangesWithout(ranges: readonly Range[], holes: readonly Range[], at: number): KeptRange[] {
  const ends = Float64Array.from([...ranges, ...holes].flatMap(({ from, to }) => [from, to])).sort();
  const left: KeptRange[] = [];
  for (let index = 0; index < ends.length; index += 2) {
    const [from, to] = [ends[index] as number, ends[index + 1] as number];
    if (from < to) left.push({ from, to, at });
    at += to - from;
  }
  return left;
}

/** In the order of their offsets, with one outcome for duplicates that follow each other. */
function joined(outcomes: RunOutcome[]): RunOutcome[] {
  const isDropped = (outcome?: RunOutcome): boolean =>
    outcome !== undefined && 'shift' in outcome && isDuplicate(outcome.shift);
  outcomes.sort((left, right) => left.localOffset - right.localOffset);
  return outcomes.filter((outcome, index) => !isDropped(outcome) || !isDropped(outcomes[index - 1]));
}

function keyOf(streamId: number, part: number | string): string {
  return `${streamId} ${part}`;
}
