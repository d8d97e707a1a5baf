/** A connection string and the options beside it, judged by the sessions that the server sees. */
import assert from 'node:assert/strict';
import { chmodSync, chownSync, copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { inspect } from 'node:util';
import pg from 'pg';
import { checkPostgresOptions, type PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { openPostgresCoordinator } from '../../../src/backends/postgres/postgres-coordinator.ts';
import { type Certificate, makeCertificate } from '../../support/certificates.ts';
import { run, until } from '../../support/child-processes.ts';
import { newSchema } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

type Login = pg.Connection & { sendSASLInitialResponseMessage(mechanism: string): void };

const found = findPostgres();

test('settings come from the option, else the connection string, else the default', () => {
  const connectionString =
    'postgresql://db/x?statement_timeout=700&lock_timeout=800&idle_in_transaction_session_timeout=0&application_name=a';
  const settings = checkPostgresOptions({ connectionString, lockTimeout: 900 });
  assert.equal(settings.statementTimeout, 700);
  assert.equal(settings.lockTimeout, 900);
  assert.equal(settings.idleTransactionTimeout, 2 ** 31 - 1);
  assert.equal(settings.applicationName, 'a');
  assert.equal(checkPostgresOptions({ connectionString, applicationName: 'b' }).applicationName, 'b');
  assert.equal(checkPostgresOptions({ connectionString: 'postgresql://db/x' }).applicationName, 'millrace');
  assert.throws(() => checkPostgresOptions({ connectionString: 'postgresql://db/x?lock_timeout=long' }), {
    code: 'ERR_MILLRACE_INVALID_ARGUMENT',
    message: /lock_timeout of connectionString/,
  });
});

test('the option schema wins over the connection string, which alone names no other schema', () => {
  const check = (query: string, options?: PostgresOptions): string =>
    checkPostgresOptions({ connectionString: `postgresql://127.0.0.1/x?${query}`, ...options }).schema;
  const refused = { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /as option schema/ };
  assert.throws(() => check('schema=public'), refused);
  assert.throws(() => check('shema=shop'), /"shema": write schema/);
  for (const schema of ['millrace', 'other']) assert.equal(check('schema=public', { schema }), schema);
  assert.deepEqual([check('schema=shop', { schema: 'shop' }), check('schema=millrace')], ['shop', 'millrace']);
});

test('a parameter for TLS that the driver would drop is refused, and those of other programs are not', () => {
  const check = (query: string): unknown =>
    checkPostgresOptions({ connectionString: `postgresql://127.0.0.1/x?${query}` });
  for (const [query, message] of [
    ['sslMode=require', /write sslmode/],
    ['ssl-mode=REQUIRED', /write sslmode/],
    ['useSSL=true', /use only ssl, sslmode/],
    ['channelBinding=require', /write channel_binding/],
    ['channel_binding=yes', /disable, prefer or require/],
  ] as const)
    assert.throws(() => check(query), { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message });
  assert.ok(check('sslmode=require&uselibpqcompat=true&channel_binding=require&pgbouncer=true&connection_limit=1'));
});

describe('options beside a connection string', { skip: 'missing' in found && found.missing }, () => {
  const directory = temporaryDirectory();
  let server: PostgresServer;
  let trusted: Certificate;
  let other: Certificate;
  let url: string;
  let port: number;
  let password: string;

  before(async () => {
    trusted = await makeCertificate(directory.path, 'server');
    other = await makeCertificate(directory.path, 'other');
    chmodSync(directory.path, 0o777);
    if (process.getuid?.() === 0) chownSync(trusted.keyFile, Number(await run('id', ['-u', 'postgres'])), -1);
    server = await PostgresServer.start('bin' in found ? found.bin : '', {
      unix_socket_directories: directory.path,
      ssl: 'on',
      ssl_cert_file: trusted.certFile,
      ssl_key_file: trusted.keyFile,
      ssl_ca_file: other.certFile,
    });
    port = server.options.port;
    password = server.options.password as string;
    url = `postgresql://postgres:${password}@127.0.0.1:${port}/postgres`;
    await server.query(`CREATE ROLE mill LOGIN PASSWORD 'of-mill'`);
    await server.query('CREATE DATABASE mill OWNER mill');
  });

  after(async () => {
    await server.stop();
    directory.remove();
  });

  async function connect(options: PostgresOptions) {
    const schema = newSchema();
    const settings = checkPostgresOptions({ schema, applicationName: schema, ...options });
    const coordinator = await openPostgresCoordinator(settings);
    const sessions = () =>
      server.query<{ pid: number; user: string; database: string; ssl: boolean; socket: boolean; client: string }>(
        `SELECT pid, usename AS user, datname AS database, ssl, client_addr IS NULL AS socket, client_dn AS client
         FROM pg_stat_activity JOIN pg_stat_ssl USING (pid) WHERE application_name = $1`,
        [schema],
      );
    return { coordinator, sessions };
  }

  async function sessionOf(options: PostgresOptions) {
    const { coordinator, sessions } = await connect(options);
    try {
      const [session] = await sessions();
      assert.ok(session);
      return session;
    } finally {
      await coordinator.close();
    }
  }

  test('password is used, as a string or a function, with or without one in the string', async () => {
    for (const credentials of ['mill', 'mill:outdated']) {
      const connectionString = `postgresql://${credentials}@127.0.0.1:${port}/mill`;
      assert.equal((await sessionOf({ connectionString, password: 'of-mill' })).user, 'mill');
      assert.equal((await sessionOf({ connectionString, password: async () => 'of-mill' })).user, 'mill');
    }
    assert.equal((await sessionOf({ connectionString: url, password: '' })).user, 'postgres');
  });

  test('channel_binding binds the login to the certificate', async (t) => {
    const sent = t.mock.method(pg.Connection.prototype as Login, 'sendSASLInitialResponseMessage');
    const mechanismOf = async (query: string): Promise<unknown> => {
      sent.mock.resetCalls();
      await sessionOf({ connectionString: url + query, ssl: { rejectUnauthorized: false } });
      return sent.mock.calls[0]?.arguments[0];
    };
    assert.equal(await mechanismOf('?channel_binding=require'), 'SCRAM-SHA-256-PLUS');
    assert.equal(await mechanismOf(''), 'SCRAM-SHA-256');
  });

  test('database, user, host and port win', async () => {
    assert.equal((await sessionOf({ connectionString: url, database: 'mill' })).database, 'mill');
    const connectionString = 'postgresql://postgres:x@127.0.0.1:1';
    const session = await sessionOf({
      connectionString,
      host: directory.path,
      port,
      user: 'mill',
      password: 'of-mill',
    });
    assert.deepEqual([session.user, session.database, session.socket], ['mill', 'mill', true]);
  });

  test('ssl keeps its authority and is never turned off or weakened by the string', async () => {
    for (const query of ['', '?sslmode=verify-full', '?sslmode=disable', '?ssl=0', '?sslmode=no-verify']) {
      const connectionString = url + query;
      assert.equal((await sessionOf({ connectionString, ssl: { ca: trusted.cert } })).ssl, true, query);
      for (const ssl of [true, { ca: other.cert }]) {
        await assert.rejects(sessionOf({ connectionString, ssl }), { code: 'ERR_MILLRACE_REFUSED' }, query);
      }
    }
    assert.equal((await sessionOf({ connectionString: `${url}?sslmode=verify-full`, ssl: false })).ssl, false);
    assert.equal((await sessionOf({ connectionString: `${url}?sslmode=no-verify` })).ssl, true);
  });

  test('certificates of the string and of ssl are combined', async () => {
    const rooted = `${url}?sslrootcert=${trusted.certFile}`;
    assert.equal((await sessionOf({ connectionString: rooted, ssl: true })).ssl, true);
    // As the driver leaves an object that another pool has used.
    const ssl = Object.defineProperty({ cert: other.cert }, 'key', { value: other.key });
    assert.equal((await sessionOf({ connectionString: rooted, ssl })).client, '/CN=other');
    const connectionString = `${url}?sslcert=${other.certFile}&sslkey=${other.keyFile}`;
    assert.equal((await sessionOf({ connectionString, ssl: { ca: trusted.cert } })).client, '/CN=other');
  });

  test('certificate files are read for each connection, and the last ones serve while one is missing', async () => {
    const file = join(directory.path, 'rotated.crt');
    copyFileSync(trusted.certFile, file);
    const { coordinator, sessions } = await connect({ connectionString: `${url}?sslrootcert=${file}` });
    const reconnected = async () => {
      for (const { pid } of await sessions()) await server.query('SELECT pg_terminate_backend($1)', [pid]);
      await until('the end of the sessions', async () => (await sessions()).length === 0);
      return coordinator.findStream('none');
    };
    try {
      rmSync(file);
      assert.equal(await reconnected(), undefined);
      copyFileSync(other.certFile, file);
      await assert.rejects(reconnected(), { code: 'ERR_MILLRACE_REFUSED' });
    } finally {
      await coordinator.close();
    }
  });

  test('socket URLs are accepted', async () => {
    for (const connectionString of [
      `postgresql://mill:of-mill@/mill?host=${directory.path}&port=${port}`,
      `postgresql:///mill?host=${directory.path}&port=${port}&user=mill&password=of-mill`,
      `postgresql://mill:of-mill@${encodeURIComponent(directory.path)}:${port}/mill`,
      `socket://mill:of-mill@${directory.path}?db=mill&port=${port}`,
    ]) {
      const { user, database, socket } = await sessionOf({ connectionString });
      assert.deepEqual([user, database, socket], ['mill', 'mill', true], connectionString);
    }
  });

  test('other parameters reach the server', async () => {
    const connectionString = `${url}?options=${encodeURIComponent('-c no_such_setting=1')}`;
    await assert.rejects(sessionOf({ connectionString }), { message: /no_such_setting/ });
  });

  test('errors name the place that was tried, and no password', async () => {
    const missing = join(directory.path, 'missing.crt');
    for (const [options, code, text] of [
      [{ connectionString: url, database: 'absent' }, 'ERR_MILLRACE_REFUSED', `127.0.0.1:${port}/absent`],
      [{ connectionString: `${url}?host=${directory.path}&port=1` }, 'ERR_MILLRACE_UNAVAILABLE', `${directory.path}:1`],
      [{ connectionString: `${url}?sslrootcert=${missing}` }, 'ERR_MILLRACE_INVALID_ARGUMENT', missing],
      [{ connectionString: `${url}?sslnegotiation=direct`, ssl: false }, 'ERR_MILLRACE_INVALID_ARGUMENT', 'ssl'],
    ] as const) {
      await assert.rejects(sessionOf(options), (error: Error & { code: string }) => {
        assert.equal(error.code, code);
        assert.ok(error.message.includes(text), error.message);
        return !inspect(error, { showHidden: true, depth: 9 }).includes(password);
      });
    }
  });
});
