/** What the model makes of a commit with batches. */
import type { BatchAnswer, BatchPart, BatchRefusal } from '../../coordinator/batches.ts';
import type { BatchCommit } from '../../coordinator/coordinator.ts';
import type { CoordinatorModel } from './model.ts';

/** For a first commit without publishers, and far from the limit of references. */
export function commitBatchesTo(
  model: CoordinatorModel,
  commit: BatchCommit,
): { offsets: readonly (number | undefined)[]; batches: readonly BatchAnswer[] } {
  const ends = new Map([...model.streams.values()].map(({ streamId, nextOffset }) => [streamId, nextOffset]));
  const endAfter = ({ streamId, run }: BatchPart): number =>
    ends.get(streamId)! + (run === undefined ? 0 : commit.runs[run]!.nextOffset);
  const faults: [BatchRefusal['reason'], (part: BatchPart) => boolean][] = [
    ['deleted', ({ streamId }) => !ends.has(streamId)],
    ['conflict', ({ streamId, expectedOffset }) => ![undefined, ends.get(streamId)].includes(expectedOffset)],
    ['outOfRange', (part) => [...(part.offsets?.values() ?? [])].some((offset) => offset >= endAfter(part))],
  ];
  const applied: BatchPart[] = [];
  const refused: BatchPart[] = [];
  const batches = commit.batches.map((parts): BatchAnswer => {
    const nextOffsets = parts.map(({ streamId }) => ends.get(streamId));
    const fault = faults.find(([, isMet]) => parts.some(isMet));
    (fault === undefined ? applied : refused).push(...parts);
    if (fault !== undefined) return { nextOffsets, refusal: { reason: fault[0], part: parts.findIndex(fault[1]) } };
    for (const part of parts) ends.set(part.streamId, endAfter(part));
    return { nextOffsets };
  });
  const { offsets } = model.commit({ ...commit, relative: true }, new Set(refused.map(({ run }) => run)));
  for (const { streamId, offsets: stored = [] } of applied) {
    for (const [reference, offset] of stored) model.stream(streamId).consumers.set(reference, offset);
  }
  return { offsets, batches };
}
