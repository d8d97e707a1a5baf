/**
 * Where connections go, and as whom. `pg` lets a connection string win over every option beside it, even with the parts
 * that it lacks, so the string is parsed first and the options are laid over it.
 */
import type { ConnectionOptions } from 'node:tls';
import pg from 'pg';
import { isError, messageOf } from '../../base/any-error.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { parseConnectionString } from './connection-string.ts';
import type { PostgresSettings } from './options.ts';
import type { Place } from './postgres-errors.ts';

type Connection = PostgresSettings['connection'];

/** The parameters of a string that millrace has no setting for, under the driver's names. */
const PASSED_ON: ReadonlySet<string> = new Set(['options', 'client_encoding', 'sslnegotiation', 'query_timeout']);

interface ParsedClient extends pg.Client {
  readonly connectionParameters: Readonly<Record<string, unknown>>;
}

export interface Destination {
  /** For the pool, whose own configuration must not say where to connect. */
  readonly Client: typeof pg.Client;
  readonly place: Place;
  readonly host: string;
  readonly port: number;
}

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` if the driver cannot use the connection string. */
export function destinationOf(connection: Connection): Destination {
  const { password, connectionString } = connection;
  let config = clientConfig(connection);
  const secrets = new Set([process.env['PGPASSWORD'], typeof password === 'string' ? password : undefined]);
  if (connectionString !== undefined) {
    secrets.add(connectionString).add(parseConnectionString(connectionString).password);
    secrets.add(parse(connectionString).password ?? undefined);
  }
  let hasConnected = false;
  const ask = async (): Promise<string> => {
    try {
      const answer: unknown = await (password as () => unknown)();
      if (typeof answer === 'string' && answer !== '') secrets.add(answer);
      else if (hasConnected) throw new Error('it returned no password');
      return answer as string;
    } catch (error) {
      // Its name, code or message could be taken for a refusal of the server, or for a broken invariant.
      throw hasConnected || !isError(error) ? new Error(`the password function failed: ${messageOf(error)}`) : error;
    }
  };
  class Client extends pg.Client {
    constructor(common?: string | pg.ClientConfig) {
      try {
        // Certificate files are read anew, since they get rotated.
        config = clientConfig(connection);
      } catch {
        // The last ones serve while a file is being replaced: the pool would not catch an error here.
      }
      super({ ...(common as pg.ClientConfig), ...config, ...(typeof password === 'function' && { password: ask }) });
      this.once('connect', () => (hasConnected = true));
      // A broken connection rejects its queries. Unheard, even while the pool hands it over, this ends the process.
      this.on('error', () => undefined);
      // The pool leaves a failed login's socket open, which holds one of the server's connections for a minute.
      this.connection.on('error', () => this.connection.stream.destroy());
    }
  }
  const { host, port } = unconnected(() => new Client());
  const database = config.database ?? process.env['PGDATABASE'];
  const name = `PostgreSQL at ${host}:${port}${database === undefined ? '' : `/${database}`}`;
  const place: Place = {
    name,
    secrets: () => [...secrets].filter((secret) => secret !== undefined),
    hasConnected: () => hasConnected,
  };
  return { Client, place, host, port };
}

function clientConfig({ connectionString, ...given }: Connection): pg.ClientConfig {
  if (connectionString === undefined) return given;
  const { host, port, user, password, database, ssl, connectionParameters } = parse(connectionString);
  const url = parseConnectionString(connectionString);
  const namesDatabase = url.protocol === 'socket:' ? url.searchParams.has('db') : url.pathname.length > 1;
  return {
    ...Object.fromEntries(Object.entries(connectionParameters).filter(([name, value]) => value && PASSED_ON.has(name))),
    // Otherwise the driver has filled in the name of a user that an option may replace.
    ...(namesDatabase && { database }),
    enableChannelBinding: (url.searchParams.get('channel_binding') ?? 'disable') !== 'disable',
    host,
    port,
    user,
    ...given,
    password: given.password || password,
    ssl: given.ssl ? { ...certificatesOf(ssl), ...withKey(given.ssl) } : (given.ssl ?? ssl),
  };
}

/** A client is the public way to the parser of the installed `pg`. */
function parse(connectionString: string): ParsedClient {
  return unconnected(() => new pg.Client({ connectionString }));
}

/** The driver's own error may quote the string. */
function unconnected(make: () => pg.Client): ParsedClient {
  try {
    return make() as ParsedClient;
  } catch (error) {
    const { code, path } = error as NodeJS.ErrnoException;
    if (path !== undefined) throw invalid(`the connection string names ${path}, which cannot be read (${code})`);
    throw invalid('pg does not accept the connection options: check the ssl settings and the percent-encoding');
  }
}

/** The files that the string names stay in use; its `sslmode` does not weaken an `ssl` option. */
function certificatesOf(ssl: boolean | ConnectionOptions): ConnectionOptions {
  const { ca, cert, key } = withKey(ssl);
  return { ca, cert, key };
}

/** The driver makes `key` non-enumerable in every object that it is given. */
function withKey(ssl: boolean | ConnectionOptions): ConnectionOptions {
  return typeof ssl === 'object' ? { ...ssl, ...(ssl.key !== undefined && { key: ssl.key }) } : {};
}
