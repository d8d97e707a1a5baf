/**
 * Lookups that followers make together. A caller joins only a request that has not been sent yet, so no answer is older
 * than its call, and it shows every append that was acknowledged before.
 */
import { required } from '../base/assert.ts';
import { Turns } from '../base/turns.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { FindLimits, FoundRuns, RunCoordinator, RunsAnswer, RunsQuestion } from './coordinator.ts';

/** Bounds the runs that one request returns. */
const QUESTIONS_MAX = 512;

/** Questions that are sent together. */
interface Request {
  readonly questions: RunsQuestion[];
  /** Index of each question, by stream and offset. */
  readonly indexes: Map<string, number>;
  readonly answers: Promise<RunsAnswer[]>;
}

export class SharedLookups {
  readonly #coordinator: RunCoordinator;
  readonly #calls = new Map<string, { readonly turns: Turns; waiting: Promise<unknown> | undefined }>();
  readonly #sending = new Turns();
  /** The request that still takes questions, for each of the few constant limits. */
  readonly #requests = new Map<FindLimits, Request>();

  constructor(coordinator: RunCoordinator) {
    this.#coordinator = coordinator;
  }

  /** Runs one `look` for all who name the same `key`, which must say all that its answer depends on. */
  share<Found>(key: string, look: () => Promise<Found>): Promise<Found> {
    const call = this.#calls.get(key) ?? { turns: new Turns(), waiting: undefined };
    this.#calls.set(key, call);
    call.waiting ??= call.turns.take(async () => {
      call.waiting = undefined;
      try {
        return await look();
      } finally {
        if (call.waiting === undefined) this.#calls.delete(key);
      }
    });
    return call.waiting as Promise<Found>;
  }

  /** As the coordinator's. Different questions share a request too. */
  async findRuns(streamId: number, fromOffset: number, limits: FindLimits): Promise<FoundRuns> {
    const key = `${streamId}:${fromOffset}`;
    const { questions, indexes, answers } = this.#requests.get(limits) ?? this.#begin(limits);
    const index = indexes.get(key) ?? questions.push({ streamId, fromOffset }) - 1;
    indexes.set(key, index);
    if (questions.length === QUESTIONS_MAX) this.#requests.delete(limits);
    const answer = required((await answers)[index], 'every question is answered');
    if (typeof answer === 'object') return answer;
    throw new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', `there is no stream with id ${streamId}`, {
      details: { streamId },
    });
  }

  #begin(limits: FindLimits): Request {
    const questions: RunsQuestion[] = [];
    const answers = this.#sending.take(() => {
      if (this.#requests.get(limits)?.questions === questions) this.#requests.delete(limits);
      return this.#coordinator.findManyRuns(questions, limits);
    });
    const request = { questions, indexes: new Map<string, number>(), answers };
    this.#requests.set(limits, request);
    return request;
  }
}
