/** A store lives with the settings of its database and its application, and with their bad days. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import pg from 'pg';
import { AssertionError } from '../../../src/base/assert.ts';
import type { PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { postgresError } from '../../../src/backends/postgres/postgres-errors.ts';
import { getTypeParser } from '../../../src/backends/postgres/type-parsers.ts';
import { type MillraceError, open, type Store } from '../../../src/index.ts';
import { postgres as coordinatorOf } from '../../../src/postgres.ts';
import { until } from '../../support/child-processes.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { collect } from '../../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;
const SESSIONS = `FROM pg_stat_activity WHERE application_name = 'millrace'`;

test('once a connection was made, only listed states are refusals', () => {
  const place = { name: 'here', secrets: () => [], hasConnected: () => true };
  const codeOf = (code?: string, at = place): string => {
    return (postgresError(Object.assign(new Error('no'), { name: 'error', code }), at) as MillraceError).code;
  };
  for (const state of ['26000', '72000', 'F0000', 'ZZ123', 'EDOWN', undefined]) {
    assert.equal(codeOf(state), 'ERR_MILLRACE_UNAVAILABLE');
  }
  for (const state of ['28P01', '3D000', '42501', '23514', 'P0001', 'XX001']) {
    assert.equal(codeOf(state), 'ERR_MILLRACE_REFUSED');
  }
  assert.equal(codeOf('F0000', { ...place, hasConnected: () => false }), 'ERR_MILLRACE_REFUSED');
  const broken = new AssertionError('an invariant');
  assert.equal(postgresError(broken, place), broken);
});

test('a session that is ended in the packet that completes its login is an outage, not a crash', async (t) => {
  const message = (type: string, body: string): string => `${type}\0\0\0${String.fromCharCode(body.length + 4)}${body}`;
  const packet = message('R', '\0\0\0\0') + message('Z', 'I') + message('E', 'SFATAL\0C57P01\0Mterminating\0\0');
  const server = createServer((socket) => socket.on('error', () => undefined).once('data', () => socket.end(packet)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const component = coordinatorOf({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, user: 'any' });
  await assert.rejects(component.open(), { code: 'ERR_MILLRACE_UNAVAILABLE' });
});

describe('a store on the PostgreSQL of its host', { skip }, () => {
  const objects = temporaryDirectory();
  let server: PostgresServer;
  before(async () => {
    if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop().finally(() => objects.remove()));

  async function openStore(t: TestContext, options: PostgresOptions = {}, inline = false): Promise<Store> {
    const { schema = newSchema() } = options;
    const place = {
      objects: join(objects.path, schema),
      coordinator: coordinatorOf({ ...server.options, schema, ...options }),
    };
    const store = await open({ wal: false, compaction: false, diskless: { interval: 5, inline }, ...place });
    t.after(() => store.close());
    return store;
  }
  const disconnect = (): Promise<unknown> => {
    return until(
      'no sessions',
      async () => (await server.query(`SELECT pg_terminate_backend(pid) ${SESSIONS}`)).length === 0,
    );
  };
  /** Resolves at the event of the outage, and fails if the append is answered first. */
  const waits = (store: Store, append: Promise<number>, message: RegExp): Promise<void> => {
    return new Promise((resolve, reject) => {
      store.on('flushFailed', (error) => {
        if (message.test(String(error))) resolve();
      });
      append.then(() => reject(new Error('the append was acknowledged')), reject);
    });
  };

  test('appends wait while the database is read-only, and reads go on', async (t) => {
    await server.script('CREATE DATABASE fenced');
    const options = { database: 'fenced', schema: newSchema() };
    const store = await openStore(t, options);
    const stream = await store.stream('s');
    await stream.append('before');
    await server.script('ALTER DATABASE fenced SET default_transaction_read_only = on');
    await disconnect();
    const appended = stream.append('behind the fence');
    try {
      await waits(store, appended, /25006/);
      assert.equal((await collect(stream.read())).length, 1);
      const late = await openStore(t, options);
      assert.equal((await collect((await late.stream('s')).read())).length, 1);
      await late.close();
    } finally {
      await server.script('ALTER DATABASE fenced RESET ALL');
    }
    assert.equal(await appended, 1);
  });

  test('a connection string lifts a read-only default', async (t) => {
    await server.script('CREATE DATABASE guarded');
    await server.script('ALTER DATABASE guarded SET default_transaction_read_only = on');
    const connectionString = 'postgresql://127.0.0.1/?options=-c%20default_transaction_read_only%3Doff';
    const store = await openStore(t, { database: 'guarded', connectionString });
    assert.equal(await (await store.stream('s')).append('written'), 0);
  });

  test('appends wait however the password function fails, and its logins hold no connections', async (t) => {
    const working = (): unknown => server.options.password;
    let ask = working;
    const connect = t.mock.method(pg.Client.prototype, 'connect');
    const store = await openStore(t, { password: () => ask() as string });
    const stream = await store.stream('s');
    const errors = [new TypeError('fetch failed'), Object.assign(new Error('Invalid token'), { code: '42000' })];
    for (const [index, failing] of [...errors.map((error) => () => Promise.reject(error)), () => undefined].entries()) {
      ask = failing;
      await disconnect();
      connect.mock.resetCalls();
      const appended = stream.append('during');
      await waits(store, appended, /password function failed/).finally(() => (ask = working));
      assert.ok(connect.mock.calls.some((call) => (call.this as pg.Client).connection.stream.destroyed));
      assert.equal(await appended, index);
    }
  });

  test("the application's parsers change nothing", async (t) => {
    t.mock.method(pg.types, 'getTypeParser', () => () => 'of the application');
    const store = await openStore(t);
    const stream = await store.stream('s', { metadata: { a: 1 } });
    for (const value of ['a', 'b']) await stream.append(value);
    await store.compact();
    assert.deepEqual(
      (await collect(stream.read())).map(({ value }) => String(value)),
      ['a', 'b'],
    );
  });

  test('bytes are read in both forms of bytea_output', async (t) => {
    const client = await server.connect();
    t.after(() => client.end());
    const bytes = Buffer.from([...Buffer.from('\\x\\101'), ...Array(256).keys()]);
    for (const form of ['hex', 'escape']) {
      await client.query(`SET bytea_output = ${form}`);
      const { rows } = await client.query<{ text: string }>('SELECT $1::bytea::text AS text', [bytes]);
      assert.deepEqual(getTypeParser(pg.types.builtins.BYTEA)(rows[0]!.text), bytes);
    }
  });

  test('a name that a LATIN1 database lacks fails only its own call', async (t) => {
    await server.script(`CREATE DATABASE latin TEMPLATE template0 ENCODING 'LATIN1'`);
    const store = await openStore(t, { database: 'latin' });
    const stream = await store.stream('Köln');
    const refused = { code: 'ERR_MILLRACE_REFUSED', message: /UTF8 database/ };
    const batch = (name: string): Promise<number[]> =>
      store.batch().append(stream, [name]).storeOffset(stream, name, 0).commit();
    assert.deepEqual(await Promise.all([assert.rejects(batch('Łódź'), refused), batch('Köln')]), [undefined, [0]]);
    await assert.rejects(store.stream('Łódź'), refused);
    await assert.rejects(store.stream('other', { metadata: { town: 'Łódź' } }), refused);
    await assert.rejects(stream.publisher('Łódź').append(0, 'a'), refused);
    await assert.rejects(stream.storeOffset('Łódź', 0, { durable: true }), refused);
    assert.equal(await stream.append('later'), 1);
    assert.equal(await stream.queryOffset('Köln'), 0);
    await assert.rejects(openStore(t, { database: 'latin' }, true), { ...refused, message: /encoding UTF8/ });
  });

  test('a SQL_ASCII database takes every name', async (t) => {
    await server.script(`CREATE DATABASE bytes TEMPLATE template0 ENCODING 'SQL_ASCII'`);
    const store = await openStore(t, { database: 'bytes' });
    const stream = await store.stream('Łódź 🌊', { metadata: { town: 'Łódź' } });
    await store.batch().append(stream, ['a']).storeOffset(stream, 'Łódź', 0).commit();
    assert.equal(await stream.queryOffset('Łódź'), 0);
  });

  test('every table can be published', async (t) => {
    const schema = newSchema();
    await server.script('CREATE PUBLICATION everything FOR ALL TABLES');
    await (await openStore(t, { schema }, true)).close();
    const text = 'SELECT tablename FROM pg_tables WHERE schemaname = $1';
    const rows = await server.query<{ tablename: string }>(text, [schema]);
    const touchAll = rows.map(({ tablename }) => `DELETE FROM ${schema}.${tablename} WHERE false`).join(';');
    await assert.doesNotReject(server.script(touchAll));
  });
});
