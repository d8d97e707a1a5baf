/**
 * The commit of an object with atomic batches. The object's row keeps the answer for a replay: behind the offsets of
 * the runs, for each batch the reason of its refusal from 1 (0: applied), the refused part, and each part's high
 * watermark.
 */
import { invalid } from '../../errors/argument-checks.ts';
import { type BatchAnswer, type BatchPart, REFUSAL_REASONS } from '../batches.ts';
import type { BatchCommit, BatchCommitAnswer } from '../coordinator.ts';
import type { StateEvent } from '../state/event.ts';
import { ANSWER_DELETED, type ObjectRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import { BatchPlacement } from './batch-placement.ts';
import { checkContent, checkInteger, checkTrackingReference } from './checks.ts';
import { replayedAnswer } from './commit-object.ts';
import { conflict, decide, type Decision } from './decision.ts';
import { checkReserved, checkSameContent } from './object-commands.ts';

export function commitBatches(state: State, commit: BatchCommit): Decision<BatchCommitAnswer> {
  const { key, bytes, checksum } = commit;
  checkContent(commit, commit.runs.length === 0 ? 0 : 1);
  for (const parts of commit.batches) checkBatch(parts, commit);
  const found = state.findObject(key);
  if (found !== undefined && found.committedAt > 0) return decide(storedAnswer(found, commit));
  const objectNumber = checkReserved(state, found, key).number;
  const placement = new BatchPlacement(state, commit.runs);
  const batches = commit.batches.map((parts) => placement.judge(parts));
  const placed = placement.finish();
  const events: StateEvent[] = [
    {
      type: 'objectCommitted',
      objectNumber,
      bytes,
      checksum,
      generation: 0,
      relative: true,
      truncations: [],
      runs: placed.map(({ run }) => run),
      refused: [...placed.keys()].filter((index) => placed[index]?.answer.refused === true),
      wal: undefined,
    },
    { type: 'batchesJudged', objectNumber, answer: batches.flatMap(packAnswer) },
    ...placement.referenceEvents(),
  ];
  return { events, answer: { runs: placed.map(({ answer }) => answer), batches, replayed: false } };
}

function checkBatch(parts: readonly BatchPart[], { runs }: BatchCommit): void {
  const seen = new Set<number>();
  for (const { streamId, expectedOffset, run, offsets } of parts) {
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
  }
}

function packAnswer({ nextOffsets, refusal }: BatchAnswer): number[] {
  const reason = refusal === undefined ? 0 : REFUSAL_REASONS.indexOf(refusal.reason) + 1;
  return [reason, refusal?.part ?? 0, ...nextOffsets.map((offset) => offset ?? ANSWER_DELETED)];
}

/** What the first commit under the key answered. */
function storedAnswer(object: ObjectRow, commit: BatchCommit): BatchCommitAnswer {
  checkSameContent(object, commit);
  const { answer = [] } = object;
  let at = commit.runs.length;
  const batches = commit.batches.map((parts): BatchAnswer => {
    const [code = 0, part = 0, ...offsets] = answer.slice(at, at + 2 + parts.length);
    at += 2 + parts.length;
    const nextOffsets = offsets.map((offset) => (offset === ANSWER_DELETED ? undefined : offset));
    const reason = REFUSAL_REASONS[code - 1];
    return reason === undefined ? { nextOffsets } : { nextOffsets, refusal: { reason, part } };
  });
  if (at !== answer.length) {
    throw conflict(`object ${commit.key} is already committed with other batches`, { key: commit.key });
  }
  return { ...replayedAnswer(commit, answer.slice(0, commit.runs.length)), batches };
}
