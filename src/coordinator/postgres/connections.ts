/** The pool of connections, and what every connection is told when it is made. */
import pg from 'pg';
import { destinationOf } from './client-config.ts';
import type { Probe } from './connection-queue.ts';
import { failureKind, type Place } from './postgres-errors.ts';
import { TIMEOUT_MAX, type PostgresSettings } from './options.ts';
import type { Timeouts } from './session.ts';
import { getTypeParser } from './type-parsers.ts';

/** The server's own timeout comes first; this one is for a network that swallows packets. */
const SILENCE_ALLOWANCE = 5_000;

export interface Connections {
  readonly pool: pg.Pool;
  readonly place: Place;
  readonly timeouts: Timeouts;
  readonly probe: Probe;
}

export function openConnections(settings: PostgresSettings): Connections {
  const { connection, statementTimeout } = settings;
  const { Client, place } = destinationOf(connection);
  const pool = new pg.Pool({
    Client,
    max: settings.maxConnections,
    connectionTimeoutMillis: settings.connectTimeout,
    query_timeout: Math.min(TIMEOUT_MAX, statementTimeout + Math.min(statementTimeout, SILENCE_ALLOWANCE)),
    application_name: settings.applicationName,
    keepAlive: true,
    types: { getTypeParser: getTypeParser as typeof pg.types.getTypeParser },
  });
  // An idle connection that breaks is replaced by the pool; without a listener it would end the process.
  pool.on('error', () => undefined);
  const timeouts = { statement: statementTimeout, lock: settings.lockTimeout, idle: settings.idleTransactionTimeout };
  const probe: Probe = async (signal) => {
    const client = new Client({
      connectionTimeoutMillis: settings.connectTimeout,
      application_name: settings.applicationName,
    });
    const cut = (): void => void client.connection.stream.destroy();
    signal.addEventListener('abort', cut);
    try {
      await client.connect();
      void client.end();
    } catch (error) {
      // A refusal, for example of one connection too many, is an answer. A pooler's has a code of the kind `lost`.
      if (!(error instanceof pg.DatabaseError) && failureKind(error) === 'lost') throw error;
    } finally {
      signal.removeEventListener('abort', cut);
      cut();
    }
  };
  return { pool, place, timeouts, probe };
}
