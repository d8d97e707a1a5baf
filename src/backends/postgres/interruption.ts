/**
 * Lets a signal end a transaction that has no time limit. Closing its connection is not enough: the server would go on
 * waiting for the lock, and every query of other processes would queue behind it.
 */
import { onAbort } from '../../base/abort-listeners.ts';
import { required } from '../../base/assert.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import type { Database } from './database.ts';
import type { Session } from './session.ts';

export interface Interruption {
  readonly signal: AbortSignal;
  /** Opens a pool of its own, because the transaction may hold the only connection of the store's. */
  readonly connect: () => Database;
}

/** Runs `work` inside the session's transaction. Once the signal fires, rejects with `ERR_MILLRACE_ABORTED`. */
export async function interruptibly(
  session: Session,
  interruption: Interruption | undefined,
  work: () => Promise<void>,
): Promise<void> {
  if (interruption === undefined) return work();
  const { signal, connect } = interruption;
  const [row] = await session.script<{ id: string }>('SELECT pg_current_xact_id()::xid::text AS id');
  const { id } = required(row, 'a transaction has an id');
  throwIfAborted(signal);
  let ending: Promise<unknown> | undefined;
  // If the transaction cannot be ended, it is rolled back when its wait is over.
  const forget = onAbort(signal, () => void (ending = Promise.allSettled([endTransaction(connect, id)])));
  try {
    await work();
  } finally {
    forget();
    await ending;
    throwIfAborted(signal);
  }
}

/**
 * Runs a read that may wait behind the upgrade of another process. It holds up nobody, and the server's lock timeout
 * ends it, so closing the connection is enough. That also works on a standby, whose transactions have no id.
 */
export async function readUnlessAborted<Answer>(
  session: Session,
  signal: AbortSignal | undefined,
  read: () => Promise<Answer>,
): Promise<Answer> {
  if (signal === undefined) return read();
  throwIfAborted(signal);
  const forget = onAbort(signal, () => void Promise.allSettled([session.hangUp()]));
  try {
    return await read();
  } finally {
    forget();
    throwIfAborted(signal);
  }
}

/** By its id, because a pooler may have given its server process to another client by now. */
async function endTransaction(connect: () => Database, id: string): Promise<void> {
  const database = connect();
  // Only the role that has logged in may end its own processes, whichever role the connection's options set.
  const text = `SET LOCAL ROLE NONE;
    SELECT pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity WHERE backend_xid::text = $1`;
  await database.read((session) => session.rows(text, [id])).finally(() => database.close());
}
