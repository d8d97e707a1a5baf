/** Keeps the answers that timers ask for again and again, and reads again only what has changed. */
import type { Revisions } from '../../coordinator/coordinator.ts';
import { BLOCK, blocksIn, EVERYTHING, type Note, NOTHING, readNotes, type Topic } from './change-notes.ts';
import { type Moment, readMoment } from './revisions.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

/** By the name of the question. The moment is read first, so an answer is never older than it. */
export type Answers = Map<string, { readonly moment: Moment; readonly answer: unknown }>;

/** A part of an answer that rests on one block of streams or objects alone. */
export interface BlockRow {
  readonly block: number;
}

/** The SQL condition that an id is in one of the blocks to be read. */
export type Within = (column: string) => string;

/** Blocks whose rows `Poll.sums` adds up again if one of them has changed. */
const GROUP_BLOCKS = 128;

export class Poll {
  readonly session: Session;
  readonly tables: Tables;
  readonly #answers: Answers;
  /** From before the moment: no notes lead back from the answer of a later poll. */
  readonly #earlier: Answers;
  /** By the revision that they start from. */
  readonly #notes: Map<string, Note> = new Map();
  #moment: Moment;
  #isHeld: boolean = false;

  static async begin(session: Session, { tables, answers }: { tables: Tables; answers: Answers }): Promise<Poll> {
    return new Poll(session, tables, answers, new Map(answers), await readMoment(session, tables));
  }

  private constructor(session: Session, tables: Tables, answers: Answers, earlier: Answers, moment: Moment) {
    this.session = session;
    this.tables = tables;
    this.#answers = answers;
    this.#earlier = earlier;
    this.#moment = moment;
  }

  get moment(): Moment {
    return this.#moment;
  }

  /** Behind a pooler, each statement may meet another server. */
  get isOnOneServer(): boolean {
    return this.session.role?.server === this.#moment.server;
  }

  /**
   * `work` gets the previous answer, if any, and the blocks in which the topics have changed since then: `undefined` if
   * all may have. Callers share the result.
   */
  async update<Answer>(
    name: string,
    topics: readonly Topic[],
    work: (before: Answer | undefined, changed: Set<number> | undefined) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const known = this.#earlier.get(name);
    const changed = known && blocksIn(await this.#since(known.moment), topics);
    return this.#keep(name, await work(known?.answer as Answer | undefined, changed));
  }

  /** For lists of recent things, which stay short. Runs `query` if anything has changed. */
  async list<Item>(name: string, query: () => Promise<Item[]>): Promise<Item[]> {
    const known = this.#earlier.get(name);
    const isCurrent = known?.moment.revision === this.#moment.revision;
    return [...(isCurrent ? (known.answer as Item[]) : this.#keep(name, await query()))];
  }

  /** Rows by ascending block. `query` reads the blocks that have changed, and those with a row that `isOutdated`. */
  blocks<Row extends BlockRow>(
    name: string,
    topics: readonly Topic[],
    query: (within: Within) => Promise<Row[]>,
    isOutdated?: (row: Row) => boolean,
  ): Promise<readonly Row[]> {
    const sorted = (rows: Row[]): Row[] => rows.sort((left, right) => left.block - right.block);
    return this.update<Row[]>(name, topics, async (before = [], changed) => {
      if (changed === undefined) return sorted(await this.#read(query, changed));
      if (isOutdated !== undefined) for (const row of before) if (isOutdated(row)) changed.add(row.block);
      if (changed.size === 0) return before;
      return sorted(before.filter(({ block }) => !changed.has(block)).concat(await this.#read(query, changed)));
    });
  }

  /** As `blocks`, for totals of very many rows: returns the `sum` of each group of blocks, in any order. */
  async sums<Row extends BlockRow, Sum>(
    name: string,
    topics: readonly Topic[],
    query: (within: Within) => Promise<Row[]>,
    sum: (rows: readonly Row[]) => Sum,
  ): Promise<Sum[]> {
    const groupOf = (block: number): number => Math.floor(block / GROUP_BLOCKS);
    const groups = await this.update<Map<number, { rows: Row[]; sum: Sum }>>(name, topics, async (before, changed) => {
      const after = new Map(changed && before);
      const fresh = Map.groupBy(await this.#read(query, changed), ({ block }) => groupOf(block));
      for (const group of changed === undefined ? fresh.keys() : new Set(changed.values().map(groupOf))) {
        const unchanged = after.get(group)?.rows.filter(({ block }) => changed?.has(block) === false) ?? [];
        const rows = unchanged.concat(fresh.get(group) ?? []);
        if (rows.length === 0) after.delete(group);
        else after.set(group, { rows, sum: sum(rows) });
      }
      return after;
    });
    return Array.from(groups.values(), (group) => group.sum);
  }

  /** Each is the revision of the store at which this process noticed the topic's last change. */
  async revisions(): Promise<Revisions> {
    const of = (topic: Topic): Promise<string> =>
      this.update<string>(`${topic} revision`, [topic], (before, changed) =>
        before !== undefined && changed?.size === 0 ? before : this.#moment.revision,
      );
    return { settings: await of('settings'), streams: await of('streams') };
  }

  /** All blocks, if none are given. */
  async #read<Row>(query: (within: Within) => Promise<Row[]>, blocks: Set<number> | undefined): Promise<Row[]> {
    if (blocks === undefined) return query(() => 'true');
    if (blocks.size === 0) return [];
    const ids = `SELECT generate_series(block * ${BLOCK}, block * ${BLOCK} + ${BLOCK - 1})
      FROM unnest('{${[...blocks].join()}}'::bigint[]) AS block`;
    return this.#byIndex(() => query((column) => `${column} = ANY (ARRAY(${ids}))`));
  }

  #keep<Answer>(name: string, answer: Answer): Answer {
    if (this.isOnOneServer) this.#answers.set(name, { moment: this.#moment, answer });
    return answer;
  }

  async #since(earlier: Moment): Promise<Note> {
    const { session, tables } = this;
    const { revision, stamps, hasNotes, server } = this.#moment;
    if (earlier.revision === revision) return NOTHING;
    if (!hasNotes || earlier.server !== server) return EVERYTHING;
    if (!this.#isHeld) {
      // Kept blocks and fresh ones must be of one moment, or a list could lack both a merge's inputs and its output.
      if (session.stage === 'none') await session.beginMoment();
      this.#moment = await readMoment(session, tables);
      this.#isHeld = true;
      return this.#since(earlier);
    }
    const read = (): Promise<Note> => readNotes(session, tables, earlier.stamps, stamps);
    const note = this.#notes.get(earlier.revision) ?? (await this.#byIndex(read));
    this.#notes.set(earlier.revision, note);
    return note;
  }

  /** The planner would scan a table of some thousand rows. */
  async #byIndex<Result>(work: () => Promise<Result>): Promise<Result> {
    if (!this.#isHeld) return work();
    await this.session.queue(`SELECT set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true)`, []);
    const result = await work();
    await this.session.queue('SET LOCAL enable_seqscan TO DEFAULT', []);
    return result;
  }
}
