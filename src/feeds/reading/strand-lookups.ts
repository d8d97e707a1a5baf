/** What a reader of a feed asks the coordinator about its streams. */
import { required } from '../../base/assert.ts';
import type { FoundRuns, RunsAnswer } from '../../coordinator/coordinator.ts';
import { pagesOfStreams } from '../../coordinator/select-streams.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { GIB } from '../../limits/limits.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { Strand } from './strand.ts';
import { STRANDS_MAX } from './window-plan.ts';

/** Counts this process's polls for changes by other processes. After each poll, any log start may have moved. */
export function looksOf({ removals }: StreamContext): number {
  return removals.count - removals.own;
}

/** Finds the runs of each strand from its `from` on, and updates the strand. A deleted stream's answer is `'gone'`. */
export async function locate(
  context: StreamContext,
  strands: readonly Strand[],
  maxRuns: number,
): Promise<RunsAnswer[]> {
  const questions = strands.map(({ streamId, from }) => ({ streamId, fromOffset: from }));
  const answers = await context.coordinator.findManyRuns(questions, { maxRuns, maxBytes: GIB });
  for (const [at, strand] of strands.entries()) {
    const answer = required(answers[at], 'every question is answered');
    if (context.shared && typeof answer === 'object' && lacks(answer, strand)) throw behind();
    note(strand, answer);
  }
  return answers;
}

/** Asks the coordinator whether the strands' streams were trimmed, truncated or deleted, and updates the strands. */
export async function recheck(context: StreamContext, strands: readonly Strand[]): Promise<void> {
  const trims = context.removals.trims.now();
  const questions = strands.map(({ streamId, storedEnd, logStart, storedEpoch }) => {
    return { streamId, fromOffset: storedEnd, unless: { firstOffset: logStart, epoch: storedEpoch } };
  });
  const answers = await context.coordinator.findManyRuns(questions, { maxRuns: 1, maxBytes: 1 });
  for (const [at, strand] of strands.entries()) {
    note(strand, required(answers[at], 'every question is answered'));
    strand.trimsSeen = trims;
  }
}

/** Adds the name of each strand's stream to `names`, by stream id, unless the stream was deleted. */
export async function findNames(
  context: StreamContext,
  strands: readonly Strand[],
  names: Map<number, string>,
): Promise<void> {
  if (names.size > STRANDS_MAX) names.clear();
  const unnamed = (): Strand[] =>
    strands.filter(({ streamId, logStart }) => logStart < Infinity && !names.has(streamId));
  const streamIds = unnamed().map(({ streamId }) => streamId);
  if (streamIds.length > 0) {
    for await (const page of pagesOfStreams(context.coordinator, streamIds)) {
      for (const stream of page) names.set(stream.streamId, stream.name);
    }
    // A stream that the listing lacks was either just deleted, or is not yet known to a lagging standby. `recheck`
    // marks the deleted ones, so any that remain mean a lagging standby.
    if (unnamed().length > 0) await recheck(context, unnamed());
    if (unnamed().length > 0) throw behind();
  }
}

function note(strand: Strand, answer: RunsAnswer): void {
  if (answer === 'gone') strand.logStart = Infinity;
  if (typeof answer !== 'object') return;
  if (strand.storedEpoch < 0) strand.storedEpoch = answer.epoch;
  strand.isTruncated ||= answer.epoch !== strand.storedEpoch;
  strand.logStart = Math.max(strand.logStart, answer.firstOffset);
  strand.storedEnd = answer.nextOffset;
  strand.hasGaps ||= answer.runs.some((run) => run.records < run.nextOffset - run.firstOffset);
}

function lacks({ nextOffset, epoch }: FoundRuns, strand: Strand): boolean {
  return nextOffset < strand.to && epoch <= strand.epoch;
}

function behind(): MillraceError {
  const message = 'the coordinator answered with an older state than the one that the feed was read from: try again';
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details: { reason: 'standby behind' } });
}
