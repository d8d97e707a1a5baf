/**
 * Commits the atomic batches in a diskless store's slot generation. The coordinator *judges* each batch: it checks the
 * batch's *conditions*, such as the next offset that it expects a stream to have, and accepts or refuses it as a whole.
 * A batch's records get runs of their own, so that a refusal affects no other records.
 */
import { assert, required } from '../base/assert.ts';
import { inSlices, mapped, type Sliced, visit } from '../base/slices.ts';
import type { BatchAnswer, BatchPart } from '../coordinator/batches.ts';
import type { BatchCommit, CommitAnswer, Coordinator } from '../coordinator/coordinator.ts';
import type { WithContent } from '../coordinator/inline-objects.ts';
import type { FlushedRun } from './flush-job.ts';

const RUN_WORK = 0.5;
const PART_WORK = 1;

/** What a batch does to one stream. */
export interface LocalPart extends Omit<BatchPart, 'run'> {
  /** The stream's next local offset at the moment when the batch was appended. */
  readonly localOffset: number;
  readonly records: number;
}

export interface LocalBatch {
  readonly parts: readonly LocalPart[];
  readonly isJudged: boolean;
  /**
   * Called before each attempt to commit the batch. It resolves once the consumer offsets that were stored before the
   * batch have reached the coordinator, so that they cannot overwrite the consumer offsets in the batch.
   */
  prepare(): Promise<void> | undefined;
  judged(answer: BatchAnswer): void;
}

/** Returns, by stream id, the ascending local offsets at which a new run must start. */
export function* splitsOf(batches: readonly LocalBatch[]): Sliced<Map<number, number[]>> {
  const splits = new Map<number, number[]>();
  for (const { parts } of batches) {
    for (const { streamId, localOffset, records } of parts) {
      const ofStream = splits.getOrInsert(streamId, []);
      for (const split of [localOffset, localOffset + records]) if (split !== ofStream.at(-1)) ofStream.push(split);
      yield PART_WORK;
    }
  }
  return splits;
}

/**
 * Commits an object with its batches, and tells each batch its verdict, once that is final. `runs` are the runs of
 * `commit` as the job wrote them, with their local offsets.
 *
 * In the returned answer, `refused` marks only the runs that may be flushed again. If another process has used a run's
 * publisher, the coordinator refuses that run, and to keep the order, also the later runs and batches of its stream.
 * The same then goes for the other streams of those batches. Such a batch gets no call of `judged`, and is tried again.
 * Any other refusal of a batch is final, so its runs are not marked.
 */
export async function commitLocalBatches(
  coordinator: Pick<Coordinator, 'commitBatches'>,
  commit: Omit<BatchCommit, 'batches'> & WithContent,
  runs: readonly FlushedRun[],
  local: readonly LocalBatch[],
): Promise<CommitAnswer> {
  await Promise.all(local.flatMap((batch) => batch.prepare() ?? []));
  const { batches, indexes } = await inSlices(inLogOrder(runs, local));
  const { key, bytes, checksum, inline } = commit;
  const asked: BatchCommit = { key, bytes, checksum, runs: commit.runs, batches, keepsOrder: true };
  const answer = await coordinator.commitBatches({ ...asked, ...(inline && { inline }) });
  const answers = [...answer.runs];
  for (const [batch, index] of indexes) {
    const verdict = required(answer.batches[index], 'every batch is answered');
    if (verdict.refusal?.reason === 'publisher') continue;
    batch.judged(verdict);
    for (const { streamId, run } of batches[index] ?? []) {
      if (run !== undefined && answers[run]?.refused === true) answers[run] = { streamId, firstOffset: undefined };
    }
  }
  return { runs: answers, replayed: answer.replayed };
}

/**
 * Lists the batches in the order in which they were appended, with the index of each in that list. A run of ordinary
 * appends that precedes a batch of its stream becomes a batch without conditions, so that the coordinator gives it
 * offsets before that batch.
 */
function* inLogOrder(
  runs: readonly FlushedRun[],
  local: readonly LocalBatch[],
): Sliced<{ readonly batches: BatchPart[][]; readonly indexes: Map<LocalBatch, number> }> {
  /** By stream id, the index of the stream's first run that has not been put into a batch yet. */
  const next = new Map<number, number>();
  yield* visit(runs, RUN_WORK, ({ streamId }, index) => next.has(streamId) || next.set(streamId, index));
  const batches: BatchPart[][] = [];
  const indexes = new Map<LocalBatch, number>();
  const partOf = ({ streamId, localOffset, records, expectedOffset, offsets }: LocalPart): BatchPart => {
    let run = next.get(streamId) ?? runs.length;
    const startOf = (index: number): number => (runs[index]?.streamId === streamId ? runs[index].localOffset : NaN);
    for (; startOf(run) < localOffset; run += 1) batches.push([{ streamId, run }]);
    next.set(streamId, records === 0 ? run : run + 1);
    if (records === 0) return { streamId, expectedOffset, offsets };
    assert(startOf(run) === localOffset && runs[run]?.records === records, "a batch's records are a run of their own");
    return { streamId, expectedOffset, offsets, run };
  };
  for (const batch of local) {
    const parts = yield* mapped(batch.parts, PART_WORK, partOf);
    indexes.set(batch, batches.push(parts) - 1);
  }
  return { batches, indexes };
}
