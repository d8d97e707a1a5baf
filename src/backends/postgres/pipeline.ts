/**
 * Sends messages without waiting for the answers to earlier ones, which the driver does not.
 *
 * A message can have a value attached that stays out of its statements, whose text the server logs with every error. It
 * is bound as a parameter and kept in a setting until the transaction ends. That happens before any lock is taken,
 * since the server has no timeout for a client that freezes between the messages of a statement with parameters.
 */
import pg from 'pg';
import type { ClientBase, Connection, QueryConfig, QueryResult } from 'pg';
import { failureKind } from './postgres-errors.ts';

const SETTING = 'millrace.attachment';
/** The leading space tells an empty value from a setting that an earlier transaction has left empty. */
const ATTACH = `SELECT WHERE set_config('${SETTING}', ' ' || $1::text, true) IS NULL`;

/** The attached base64 text, decoded, as an SQL expression. Decoding skips the space. */
export const ATTACHED: string = `decode(nullif(current_setting('${SETTING}'), ''), 'base64')`;

export interface Attachment {
  /** The statements that begin the transaction. */
  readonly begin: readonly string[];
  readonly value: string;
}

interface Unanswered {
  readonly query: QueryConfig;
  readonly resolve: (result: QueryResult) => void;
  readonly reject: (error: Error) => void;
}

export class Pipeline {
  readonly #client: ClientBase;
  /** The driver knows only of the first. */
  readonly #unanswered: Unanswered[] = [];
  /** Of an earlier message that is answered. */
  #failure: Error | undefined;

  constructor(client: ClientBase) {
    this.#client = client;
  }

  /** A failure is also that of all messages that were sent behind it, because it is the cause of theirs. */
  send(query: QueryConfig, attachment?: Attachment): Promise<QueryResult> {
    const connection = Reflect.get(this.#client, 'connection') as Connection;
    connection.stream.cork();
    if (attachment !== undefined) {
      for (const text of [...attachment.begin, ATTACH]) {
        connection.parse({ name: '', text, types: [] }, true);
        connection.bind({ values: text === ATTACH ? [attachment.value] : [] }, true);
        connection.execute({}, true);
      }
      connection.sync();
      this.#answerTo({ text: ATTACH }).catch(() => undefined);
    }
    connection.query(query.text);
    connection.stream.uncork();
    return this.#answerTo(query);
  }

  #answerTo(query: QueryConfig): Promise<QueryResult> {
    return new Promise((resolve, reject) => {
      if (this.#unanswered.push({ query, resolve, reject }) === 1) this.#read();
    });
  }

  /** The driver reads the next answer. It must be told before it parses on, so no promise may come between two. */
  #read(): void {
    const [first] = this.#unanswered;
    if (first === undefined) return void (this.#failure = undefined);
    const callback = (error: Error | null, result: QueryResult): void => {
      if (this.#unanswered[0] !== first) return;
      this.#failure ??= error ?? undefined;
      // Nothing more will come, and whether a later message took effect is not known.
      if (error && failureKind(error) === 'lost') for (const { reject } of this.#unanswered.splice(0)) reject(error);
      else if (this.#failure === undefined) first.resolve(result);
      else first.reject(this.#failure);
      this.#unanswered.shift();
      this.#read();
    };
    this.#client.query(Object.assign(new pg.Query(first.query), { submit: () => undefined, callback }));
  }
}
