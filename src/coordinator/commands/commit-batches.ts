/**
 * The commit of an object with atomic batches. The object's row keeps the answer for a replay: behind the offsets of
 * the runs, for each batch the reason of its refusal from 1 (0: applied), the refused part, and each part's high
 * watermark.
 */
import { mapped, type Sliced, visit } from '../../base/slices.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { type BatchAnswer, type BatchPart, REFUSAL_REASONS } from '../batches.ts';
import type { BatchCommit, BatchCommitAnswer } from '../coordinator.ts';
import type { StateEvent } from '../state/event.ts';
import { ANSWER_DELETED, type ObjectRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import { BatchPlacement, partWork } from './batch-placement.ts';
import { checkContent, checkInteger, checkTrackingReference } from './checks.ts';
import { replayedAnswer } from './commit-object.ts';
import { conflict, decide, type Decision } from './decision.ts';
import { checkReserved, checkSameContent } from './object-commands.ts';

export function* commitBatchesSliced(state: State, commit: BatchCommit): Sliced<Decision<BatchCommitAnswer>> {
  const { key, bytes, checksum } = commit;
  yield* checkContent(commit, commit.runs.length === 0 ? 0 : 1);
  for (const parts of commit.batches) yield* checkBatch(parts, commit);
  const found = state.findObject(key);
  if (found !== undefined && found.committedAt > 0) return decide(yield* storedAnswer(found, commit));
  const objectNumber = checkReserved(state, found, key).number;
  const placement = new BatchPlacement(state, commit.runs, commit.keepsOrder === true);
  const batches: BatchAnswer[] = [];
  const serialized: number[] = [];
  for (const parts of commit.batches) {
    const answer = yield* placement.judge(parts);
    batches.push(answer);
    for (const number of serializeAnswer(answer)) serialized.push(number);
  }
  const placed = yield* placement.finish();
  const refused: number[] = [];
  const runs = yield* mapped(placed, 0.2, ({ answer }, index) => {
    if (answer.refused === true) refused.push(index);
    return answer;
  });
  const events: StateEvent[] = [
    {
      type: 'objectCommitted',
      objectNumber,
      bytes,
      checksum,
      generation: 0,
      relative: true,
      truncations: [],
      runs: yield* mapped(placed, 0.2, ({ run }) => run),
      refused,
      wal: undefined,
    },
    { type: 'batchesJudged', objectNumber, answer: serialized },
    ...(yield* placement.referenceEvents()),
  ];
  return { events, answer: { runs, batches, replayed: false } };
}

function* checkBatch(parts: readonly BatchPart[], { runs }: BatchCommit): Sliced<void> {
  const seen = new Set<number>();
  yield* visit(parts, partWork, ({ streamId, expectedOffset, run, offsets }) => {
    checkInteger(streamId, 'a stream id', 1);
    if (seen.has(streamId)) throw invalid(`a batch names stream ${streamId} twice`);
    seen.add(streamId);
    if (expectedOffset !== undefined) checkInteger(expectedOffset, 'an expected offset', Number.MIN_SAFE_INTEGER);
    if (run !== undefined && runs[run]?.streamId !== streamId) {
      throw invalid(`a batch names run ${run}, which is not a run of stream ${streamId}`);
    }
    for (const [reference, offset] of offsets ?? []) {
      checkTrackingReference(reference);
      checkInteger(offset, "a consumer's offset");
    }
  });
}

function serializeAnswer({ nextOffsets, refusal }: BatchAnswer): number[] {
  const reason = refusal === undefined ? 0 : REFUSAL_REASONS.indexOf(refusal.reason) + 1;
  return [reason, refusal?.part ?? 0, ...nextOffsets.map((offset) => offset ?? ANSWER_DELETED)];
}

/** What the first commit under the key answered. */
function* storedAnswer(object: ObjectRow, commit: BatchCommit): Sliced<BatchCommitAnswer> {
  checkSameContent(object, commit);
  const { answer = [] } = object;
  let at = commit.runs.length;
  const batches = yield* mapped(commit.batches, 2, (parts): BatchAnswer => {
    const [code = 0, part = 0, ...offsets] = answer.slice(at, at + 2 + parts.length);
    at += 2 + parts.length;
    const nextOffsets = offsets.map((offset) => (offset === ANSWER_DELETED ? undefined : offset));
    const reason = REFUSAL_REASONS[code - 1];
    return reason === undefined ? { nextOffsets } : { nextOffsets, refusal: { reason, part } };
  });
  if (at !== answer.length) {
    throw conflict(`object ${commit.key} is already committed with other batches`, { key: commit.key });
  }
  return { ...(yield* replayedAnswer(commit, answer.slice(0, commit.runs.length))), batches };
}
