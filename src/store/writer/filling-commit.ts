/**
 * The way of a sealed filling into a store without a WAL. That is one commit, unless another process has stored some of
 * its published records meanwhile. The coordinator then refuses their runs, which are flushed again without the
 * duplicates before any later filling is committed.
 */
import { deletedBeforeCommit, type RunOutcome, type RunOutcomes } from '../../append/commit-durability.ts';
import { DUPLICATE, isDuplicate } from '../../append/durability.ts';
import { partitionPoint } from '../../append/refused-ids.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { inSlices, type Sliced, visit } from '../../base/slices.ts';
import type { CommitAnswer, PublisherClaim, PublisherMark } from '../../coordinator/coordinator.ts';
import type { FlushedRun } from '../../flush/flush-job.ts';
import type { KeptRange, KeptRuns } from '../../flush/kept-frames.ts';
import type { LocalBatch } from '../../flush/local-batches.ts';
import type { LocalClaims } from '../../flush/local-claims.ts';
import type { LocalFilling } from '../../flush/scheduler.ts';
import type { FillingClaim, FillingNotes } from '../../tracking/shared-filling.ts';

type LookUp = (streamId: number, reference: string) => Promise<PublisherMark | undefined>;
type Range = Pick<KeptRange, 'from' | 'to'>;

/** The records of a run that are not known to be duplicates, by their offsets in the ring. */
interface Content {
  readonly ranges: readonly KeptRange[];
  readonly claims: readonly FillingClaim[];
}

export class FillingCommit implements LocalFilling {
  claims: LocalClaims;
  batches: readonly LocalBatch[];
  kept: KeptRuns | undefined;
  readonly #notes: FillingNotes;
  readonly #lookUp: LookUp;
  readonly #outcomes = new Map<number, RunOutcome[]>();
  /** Of the runs that were refused, by `keyOf` their stream and start. A run keeps its start. */
  readonly #contents = new Map<string, Content>();

  constructor(notes: FillingNotes, lookUp: LookUp) {
    this.claims = notes.claims;
    this.batches = notes.batches;
    this.#notes = notes;
    this.#lookUp = lookUp;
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
    if (this.kept !== undefined)
      for (const [streamId, all] of this.#outcomes) this.#outcomes.set(streamId, joined(all));
    return true;
  }

  /** By `keyOf` stream and reference. */
  async #lastIds(runs: readonly FlushedRun[]): Promise<Map<string, number | undefined>> {
    const lastIds = new Map<string, number | undefined>();
    const asked = runs.flatMap((run) =>
      this.#contentOf(run).claims.map(({ reference }) => [run.streamId, reference] as const),
    );
    await sideBySide(asked, async ([streamId, reference]) => {
      const key = keyOf(streamId, reference);
      if (lastIds.has(key)) return;
      lastIds.set(key, undefined);
      lastIds.set(key, (await this.#lookUp(streamId, reference))?.publishingId);
    });
    return lastIds;
  }

  #noteOutcomes(runs: readonly FlushedRun[], answer: CommitAnswer | undefined): Sliced<void> {
    return visit(runs, 1, (run, index) => {
      const { streamId, localOffset } = run;
      const { firstOffset, refused } = answer?.runs[index] ?? {};
      if (refused === true) return;
      if (this.kept === undefined) {
        if (firstOffset !== undefined) add(this.#outcomes, streamId, { localOffset, shift: firstOffset - localOffset });
      } else if (firstOffset !== undefined) {
        for (const { from, at } of this.#contentOf(run).ranges) {
          add(this.#outcomes, streamId, { localOffset: from, shift: firstOffset - localOffset + at - from });
        }
      } else if (!this.#isOfBatch(run)) {
        const error = deletedBeforeCommit(streamId);
        for (const { from } of this.#contentOf(run).ranges) {
          add(this.#outcomes, streamId, { localOffset: from, refused: error });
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
      const duplicates: Range[] = [];
      const claims: FillingClaim[] = [];
      for (const claim of content.claims) {
        const key = keyOf(streamId, claim.reference);
        const rest = claimAfter(claim, lastIds.get(key), duplicates);
        yield 1 + claim.spans.length;
        if (rest === undefined) continue;
        claims.push(rest);
        lastIds.set(key, rest.publishingId);
      }
      for (const { from } of duplicates) add(this.#outcomes, streamId, { localOffset: from, shift: DUPLICATE });
      const ranges = rangesWithout(content.ranges, duplicates, localOffset);
      this.#contents.set(keyOf(streamId, localOffset), { ranges, claims });
      if (ranges.length > 0) add(kept, streamId, ranges);
      for (const claim of claims) {
        const { from, at } = ranges[partitionPoint(ranges, ({ to }) => to <= claim.offset)] as KeptRange;
        add(claimed, streamId, { ...claim, offset: claim.offset - from + at });
      }
    }
    this.kept = kept;
    this.claims = claimed;
    this.batches = this.batches.filter(({ isJudged }) => !isJudged);
    return kept.size > 0 || this.batches.length > 0;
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

/** The claim of the records above `previousId`, if there are any. The others are added to `duplicates`. */
function claimAfter(
  claim: FillingClaim,
  previousId: number | undefined,
  duplicates: Range[],
): FillingClaim | undefined {
  const spans = claim.spans.flatMap(({ firstId, offset, records }) => {
    const stored = Math.max(0, Math.min(records, (previousId ?? -1) - firstId + 1));
    if (stored > 0) duplicates.push({ from: offset, to: offset + stored });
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

function add<Item>(lists: Map<number, Item[]>, streamId: number, item: NoInfer<Item>): void {
  const list = lists.get(streamId);
  if (list === undefined) lists.set(streamId, [item]);
  else list.push(item);
}
