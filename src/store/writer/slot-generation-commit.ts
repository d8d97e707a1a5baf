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
import type { CommitAnswer, PublisherClaim } from '../../coordinator/coordinator.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { FlushedRun } from '../../flush/flush-job.ts';
import type { KeptRange, KeptRuns } from '../../flush/kept-frames.ts';
import type { LocalBatch } from '../../flush/local-batches.ts';
import type { LocalClaims } from '../../flush/local-claims.ts';
import type { LocalSlotGeneration } from '../../flush/scheduler.ts';
import type { SlotGenerationClaim, SlotGenerationNotes } from '../../tracking/shared-slot-generation.ts';
import type { SlotGenerationResends, RefusedClaims } from '../../publishers/diskless/resends.ts';

type Range = Pick<KeptRange, 'from' | 'to'>;

/** The records of a run that are not known to be duplicates, by their offsets in the ring. */
interface Content {
  readonly ranges: readonly KeptRange[];
  readonly claims: readonly SlotGenerationClaim[];
}

/** The records of one claim that are left out. They are duplicates, unless the claim is refused. */
interface Dropped {
  readonly streamId: number;
  readonly ranges: readonly Range[];
  readonly refused: MillraceError | undefined;
}

/** Makes a claim that every coordinator refuses, since the publisher has a last id. */
const REFUTED = { previousId: undefined, firstId: 0 } as const;

export class SlotGenerationCommit implements LocalSlotGeneration {
  batches: readonly LocalBatch[];
  kept: KeptRuns | undefined;
  readonly #notes: SlotGenerationNotes;
  readonly #resends: SlotGenerationResends;
  readonly #lane: Pick<Lane, 'countDuplicates'>;
  #claims: LocalClaims;
  /** By `keyOf` the stream and the claim's offset. */
  readonly #dropped = new Map<string, Dropped>();
  readonly #outcomes = new Map<number, RunOutcome[]>();
  /** Of the runs that were refused, by `keyOf` their stream and start. A run keeps its start. */
  readonly #contents = new Map<string, Content>();

  constructor(notes: SlotGenerationNotes, resends: SlotGenerationResends, lane: Pick<Lane, 'countDuplicates'>) {
    this.#claims = notes.claims;
    this.batches = notes.batches;
    this.#notes = notes;
    this.#resends = resends;
    this.#lane = lane;
  }

  /** An id that passed those of an earlier conflict would make their resend look like a duplicate. */
  get claims(): LocalClaims {
    const checked = (streamId: number, claim: PublisherClaim): PublisherClaim =>
      this.#resends.conflict(streamId, claim.reference) === undefined ? claim : { ...claim, ...REFUTED };
    return new Map([...this.#claims].map(([id, claims]) => [id, claims.map((claim) => checked(id, claim))]));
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
    const publishers = new Map<string, RefusedClaims>();
    for (const run of runs) {
      const { streamId } = run;
      for (const claim of this.#contentOf(run).claims) {
        const { reference } = claim;
        const publisher = publishers.getOrInsert(keyOf(streamId, reference), { streamId, reference, claims: [] });
        publisher.claims.push(claim);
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
    const claimed = new Map<number, PublisherClaim[]>();
    for (const run of refused) {
      const { streamId, localOffset } = run;
      const content = this.#contentOf(run);
      const holes: Range[] = [];
      const claims: SlotGenerationClaim[] = [];
      for (const claim of content.claims) {
        const key = keyOf(streamId, claim.reference);
        const rest = this.#restOf(streamId, claim, lastIds.get(key), holes);
        yield 1 + claim.spans.length;
        if (rest === undefined) continue;
        claims.push(rest);
        lastIds.set(key, rest.publishingId);
      }
      const ranges = rangesWithout(content.ranges, holes, localOffset);
      this.#contents.set(keyOf(streamId, localOffset), { ranges, claims });
      if (ranges.length > 0) kept.getOrInsert(streamId, []).push(ranges);
      for (const claim of claims) {
        const { from, at } = ranges[partitionPoint(ranges, ({ to }) => to <= claim.offset)] as KeptRange;
        claimed.getOrInsert(streamId, []).push({ ...claim, offset: claim.offset - from + at });
      }
    }
    this.kept = kept;
    this.#claims = claimed;
    this.batches = this.batches.filter(({ isJudged }) => !isJudged);
    return kept.size > 0 || this.batches.length > 0;
  }

  /** What is flushed again of a claim. Its other records are added to `holes`. */
  #restOf(
    streamId: number,
    claim: SlotGenerationClaim,
    lastId: number | undefined,
    holes: Range[],
  ): SlotGenerationClaim | undefined {
    const refused = this.#resends.conflict(streamId, claim.reference);
    const count = holes.length;
    const rest = claimAfter(claim, refused === undefined ? lastId : Infinity, holes);
    const key = keyOf(streamId, claim.offset);
    const ranges = holes.slice(count).concat(this.#dropped.get(key)?.ranges ?? []);
    this.#dropped.set(key, { streamId, ranges, refused });
    return rest;
  }

  #contentOf({ streamId, localOffset: from, nextOffset }: FlushedRun): Content {
    const known = this.#contents.get(keyOf(streamId, from));
    if (known !== undefined) return known;
    const to = from + nextOffset;
    const claims = this.#notes.claims.get(streamId) ?? [];
    const countBelow = (end: number): number => partitionPoint(claims, ({ offset }) => offset < end);
    return { ranges: [{ from, to, at: from }], claims: claims.slice(countBelow(from), countBelow(to)) };
  }
}

/** The claim of the records above `previousId`, if there are any. The others are added to `holes`. */
function claimAfter(
  claim: SlotGenerationClaim,
  previousId: number | undefined,
  holes: Range[],
): SlotGenerationClaim | undefined {
  const spans = claim.spans.flatMap(({ firstId, offset, records }) => {
    const stored = Math.max(0, Math.min(records, (previousId ?? -1) - firstId + 1));
    if (stored > 0) holes.push({ from: offset, to: offset + stored });
    return stored === records ? [] : { firstId: firstId + stored, offset: offset + stored, records: records - stored };
  });
  return spans[0] && { ...claim, previousId, firstId: spans[0].firstId, spans };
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
