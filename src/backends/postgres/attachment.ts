/**
 * Gets a value to the server without putting it into a statement, whose text the server logs with every error. It is
 * bound as a parameter and kept in a setting until the transaction ends. That happens before any lock is taken, since
 * the server has no timeout for a client that freezes between the messages of a statement with parameters.
 */
import pg from 'pg';
import type { ClientBase, Connection, QueryConfig, QueryResult } from 'pg';
import { required } from '../../base/assert.ts';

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

/** Begins the transaction, attaches the value and runs `query`, all in one round trip. */
export async function queryBehind(
  client: ClientBase,
  { begin, value }: Attachment,
  query: QueryConfig,
): Promise<QueryResult> {
  let answered: Promise<QueryResult> | undefined;
  const attached = submit(client, { text: ATTACH }, (connection) => {
    connection.stream.cork();
    for (const text of [...begin, ATTACH]) {
      connection.parse({ name: '', text, types: [] }, true);
      connection.bind({ values: text === ATTACH ? [value] : [] }, true);
      connection.execute({}, true);
    }
    connection.sync();
    connection.query(query.text);
    connection.stream.uncork();
    // Not earlier, because the driver warns if two queries wait for their turn.
    answered = submit(client, query, () => undefined);
    answered.catch(() => undefined);
  });
  // The connection takes nothing else until both have ended. The first failure is the cause of the second.
  await attached.finally(() => Promise.allSettled([answered]));
  return required(answered, 'what was answered was sent');
}

/** The driver reads the answer, but `write` sends the messages. */
function submit(
  client: ClientBase,
  config: QueryConfig,
  write: (connection: Connection) => void,
): Promise<QueryResult> {
  return new Promise((resolve, reject) => {
    const callback = (error: Error | null, result: QueryResult): void => (error ? reject(error) : resolve(result));
    client.query(Object.assign(new pg.Query(config), { submit: write, callback }));
  });
}
