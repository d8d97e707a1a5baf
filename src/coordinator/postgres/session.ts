/**
 * One connection while one operation has it. Settings travel with each transaction or lone statement and end with it:
 * a pooler refuses or drops startup parameters, and hands a session's settings on to its other clients.
 */
import type { ClientBase, QueryConfig, QueryResult } from 'pg';
import { assert, required } from '../../base/assert.ts';
import type { Sliced } from '../../base/slices.ts';
import { withValues } from './literals.ts';
import { unreplicatedError } from './postgres-errors.ts';

/** For statements that take as long as there is something to do: a day is a hang. */
export const LONG_SILENCE: number = 24 * 3_600_000;

/** The driver parses all rows that have arrived in one piece, so long results are fetched in pages. */
export const PAGE_ROWS = 2048;
/** Larger than other slices, since each costs a round trip while locks are held. */
const SLICE_WORK = 8192;

/** The driver takes a time limit per statement, which its types do not say. */
interface TimedQuery extends QueryConfig {
  readonly query_timeout?: number;
}

/** In milliseconds. */
export interface Timeouts {
  readonly statement: number;
  readonly lock: number;
  readonly idle: number;
}

/** Those of one attempt. */
export interface Limits extends Timeouts {
  /** Rows that one statement may carry. */
  readonly rowsAtOnce: number;
}

export interface ServerRole {
  readonly isStandby: boolean;
  /** Its commits wait for a standby. */
  readonly isSynchronous: boolean;
  /** From the guard's column. */
  readonly server?: string;
}

/** Travels with the settings, ahead of every transaction and lone statement. */
export interface Guard {
  /** May raise an error, so that nothing behind it in the message runs. */
  column(): string;
  /** Throws if the answer must not be used. */
  check(role: ServerRole | undefined): void;
}

const ROLE = `pg_is_in_recovery() AS "isStandby",
  current_setting('synchronous_standby_names') <> '' AS "isSynchronous"`;

/** Whatever the defaults are, an answered commit is on disk, and one that is not replicated says so. */
const DURABLY = `set_config('client_min_messages', 'warning', true), set_config('synchronous_commit',
  CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END, true)`;

/** `READ WRITE` is there for a standby to refuse. It must not lift an operator's fence. */
const FENCE = `set_config('transaction_read_only', current_setting('default_transaction_read_only'), true)`;

export class Session {
  guard: Guard | undefined;
  /** Known once the server has answered. Behind a pooler, each transaction may meet another server. */
  role: ServerRole | undefined;
  /** `none` also after the transaction has ended. */
  stage: 'none' | 'beginning' | 'open' | 'committing' = 'none';
  readonly limits: Limits;
  readonly #client: ClientBase;
  readonly #silence: Pick<TimedQuery, 'query_timeout'>;
  #cursors = 0;
  #work = 0;

  /** `silence`: milliseconds the server may take to answer, in place of the connection's own. */
  constructor(client: ClientBase, limits: Limits, silence?: number) {
    this.#client = client;
    this.limits = limits;
    this.#silence = silence === undefined ? {} : { query_timeout: silence };
  }

  /** The rows of one statement. */
  async rows<Row extends object>(text: string, values: readonly unknown[] = []): Promise<Row[]> {
    return this.script(withValues(text, values));
  }

  /** The rows of a query of any length, all of one moment. A short result takes one round trip. */
  async *pages<Row extends object>(text: string, values: readonly unknown[] = []): AsyncGenerator<Row[]> {
    const query = withValues(text, values);
    if (this.stage === 'none') {
      const rows = await this.script<Row>(`SELECT * FROM (${query}) AS result LIMIT ${PAGE_ROWS + 1}`);
      if (rows.length <= PAGE_ROWS) {
        yield rows;
        return;
      }
      await this.beginMoment();
    }
    const cursor = `millrace_${this.#cursors++}`;
    // All rows will be fetched, and compiling a query of many index lookups takes longer than running it.
    const planning = 'SET LOCAL cursor_tuple_fraction = 1; SET LOCAL jit = off';
    for (let opening = `${planning}; DECLARE ${cursor} NO SCROLL CURSOR FOR ${query};`; ; opening = '') {
      const rows = await this.script<Row>(`${opening} FETCH ${PAGE_ROWS} FROM ${cursor}`);
      yield rows;
      if (rows.length < PAGE_ROWS) return;
    }
  }

  /** What `itemOf` makes of each row of `pages`. */
  async list<Row extends object, Item>(
    text: string,
    values: readonly unknown[],
    itemOf: (row: Row) => Item,
  ): Promise<Item[]> {
    const items: Item[] = [];
    for await (const rows of this.pages<Row>(text, values)) items.push(...rows.map(itemOf));
    return items;
  }

  /**
   * Computes inside a transaction. Each pause is a statement: otherwise the application's turns would add up to the
   * idle timeout.
   */
  async inSlices<Result>(work: Sliced<Result>): Promise<Result> {
    for (let step = work.next(); ; step = work.next()) {
      if (step.done === true) return step.value;
      this.#work += step.value;
      if (this.#work >= SLICE_WORK) await this.script('SELECT');
    }
  }

  /** Runs one statement that changes exactly `count` rows. */
  async change(count: number, text: string, values: readonly unknown[] = []): Promise<void> {
    const { rowCount } = await this.#run(withValues(text, values));
    assert(rowCount === count, 'a statement changes the rows that were locked for it');
  }

  /** Runs statements without parameters, in one round trip. Returns the rows of the last one. */
  async script<Row extends object>(text: string): Promise<Row[]> {
    return (await this.#run(text)).rows as Row[];
  }

  /** Begins a transaction whose statements all see the same moment. */
  async beginMoment(): Promise<void> {
    await this.#begin('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', [], '');
  }

  /**
   * Begins a transaction that writes, and returns the rows of its `first` statement. A standby refuses it after it has
   * begun: a pooler closes a server's connection that its client leaves in a transaction.
   */
  async beginWrite<Row extends object>(first: string = ''): Promise<Row[]> {
    const begin = 'BEGIN ISOLATION LEVEL READ COMMITTED; SET TRANSACTION READ WRITE';
    return (await this.#begin(begin, [DURABLY, FENCE], first)).rows as Row[];
  }

  /** Two commits are answered like a success: that of a failed transaction, and one that stopped waiting. */
  async commit(): Promise<void> {
    const routines: (string | undefined)[] = [];
    const note = ({ routine }: { readonly routine?: string | undefined }): void => void routines.push(routine);
    this.stage = 'committing';
    this.#client.on('notice', note);
    const [result] = await this.#send('COMMIT').finally(() => this.#client.removeListener('notice', note));
    assert(result?.command === 'COMMIT', 'a transaction that is committed has not failed');
    // The text of the warning depends on the server's language, and its SQLSTATE is that of any warning.
    if (routines.includes('SyncRepWaitForLSN')) throw unreplicatedError();
    this.stage = 'none';
  }

  /** Ends the transaction, if there is one. */
  async rollBack(): Promise<void> {
    if (this.stage === 'none') return;
    await this.#send('ROLLBACK');
    this.stage = 'none';
  }

  async #begin(begin: string, settings: readonly string[], first: string): Promise<QueryResult> {
    const { idle } = this.limits;
    // A server that cannot get a large result off to a frozen client is not idle, and heeds no statement timeout.
    // Other systems lack this timeout, and would say so in their log for every transaction.
    const unsent = `CASE WHEN version() LIKE '%linux%' THEN ${setting('tcp_user_timeout', idle)} END`;
    const silent = [setting('idle_in_transaction_session_timeout', idle), unsent];
    this.stage = 'beginning';
    const result = await this.#sendWithSettings(begin, [...silent, ...settings], first);
    this.stage = 'open';
    return result;
  }

  /** Statements of one message are one transaction, so that a lone statement still takes one round trip. */
  async #run(text: string): Promise<QueryResult> {
    return this.stage === 'none' ? this.#sendWithSettings('', [], text) : lastOf(await this.#send(text));
  }

  async #sendWithSettings(before: string, settings: readonly string[], after: string): Promise<QueryResult> {
    const { statement, lock } = this.limits;
    const columns = [ROLE, setting('statement_timeout', statement), setting('lock_timeout', lock), ...settings];
    if (this.guard !== undefined) columns.push(this.guard.column());
    const results = await this.#send([before, `SELECT ${columns.join(', ')}`, after].filter(Boolean).join('; '));
    this.role = results.find(({ command }) => command === 'SELECT')?.rows[0] as ServerRole | undefined;
    this.guard?.check(this.role);
    return lastOf(results);
  }

  async #send(text: string): Promise<QueryResult[]> {
    this.#work = 0;
    // Up to pg 8.13.0, the client's parsers apply only to the first result of a message, unless the query names them.
    const query: TimedQuery = { text, types: this.#client, ...this.#silence };
    return [await this.#client.query(query)].flat();
  }
}

function setting(name: string, milliseconds: number): string {
  return `set_config('${name}', '${milliseconds}', true)`;
}

function lastOf(results: readonly QueryResult[]): QueryResult {
  return required(results.at(-1), 'every message has a result');
}
