/** Keeps the answers that timers ask for again and again, each until its part of the store has a new revision. */
import { type Moment, readMoment, type Topic } from './revisions.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

/** By the name of the question. */
export type Answers = Map<string, { readonly revision: string; readonly answer: unknown }>;

export interface Due {
  readonly streamIds: readonly number[];
  /** The coordinator's time from which on the answer may be another, although nothing has changed. */
  readonly until: number;
}

/** One look at the revisions. They are read first, so an answer is never older than the revision it is kept under. */
export class Poll {
  readonly session: Session;
  readonly tables: Tables;
  readonly moment: Moment;
  readonly #answers: Answers;
  readonly #server: string | undefined;

  static async begin(session: Session, { tables, answers }: { tables: Tables; answers: Answers }): Promise<Poll> {
    return new Poll(session, tables, await readMoment(session, tables), answers);
  }

  private constructor(session: Session, tables: Tables, moment: Moment, answers: Answers) {
    this.session = session;
    this.tables = tables;
    this.moment = moment;
    this.#answers = answers;
    this.#server = session.role?.server;
  }

  /** Behind a pooler, each statement may meet another server. */
  get isOnOneServer(): boolean {
    return this.session.role?.server === this.#server;
  }

  /** The previous answer is `before`, and also `known` if the topic has not changed. Callers share the result. */
  async update<Answer>(
    name: string,
    topic: Topic | 'all',
    work: (known: Answer | undefined, before: Answer | undefined) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const [revision, known] = [this.moment[topic], this.#answers.get(name)];
    const before = known?.answer as Answer | undefined;
    const answer = await work(known?.revision === revision ? before : undefined, before);
    if (this.isOnOneServer) this.#answers.set(name, { revision, answer });
    return answer;
  }

  /** Runs `query` only if the topic has changed. */
  async list<Item>(name: string, topic: Topic | 'all', query: () => Promise<Item[]>): Promise<Item[]> {
    return [...(await this.update<Item[]>(name, topic, (known) => known ?? query()))];
  }

  /** Runs `query` only if a stream has changed or its time has come. */
  async due(name: string, query: (now: number) => Promise<Due>): Promise<number[]> {
    const { now } = this.moment;
    const { streamIds } = await this.update<Due & { readonly from: number }>(name, 'streams', async (known) =>
      known !== undefined && known.from <= now && now < known.until ? known : { ...(await query(now)), from: now },
    );
    return [...streamIds];
  }
}
