/** What `findManyRuns` means, for any coordinator. */
import type { Coordinator, FindLimits, FoundRuns, RunsAnswer, RunsQuestion } from './coordinator.ts';
import { unlessGone } from './unless-gone.ts';

/** One answer for each question, in order, from one call of `findRuns` each. */
export function findEachAlone(
  coordinator: Coordinator,
  questions: readonly RunsQuestion[],
  limits: FindLimits,
): Promise<RunsAnswer[]> {
  const ask = async (question: RunsQuestion): Promise<RunsAnswer> => {
    const found = coordinator.findRuns(question.streamId, question.fromOffset, limits);
    return answerTo(question, await unlessGone(found, undefined));
  };
  return Promise.all(questions.map(ask));
}

/** `found` is absent when the stream is. */
export function answerTo({ fromOffset, unless }: RunsQuestion, found: FoundRuns | undefined): RunsAnswer {
  if (found === undefined) return 'gone';
  const { firstOffset, nextOffset, epoch } = found;
  return nextOffset === fromOffset && firstOffset === unless?.firstOffset && epoch === unless.epoch
    ? 'unchanged'
    : found;
}
