/** Copies of a PostgreSQL schema that share the location of its objects. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { open, type OpenOptions, type Store } from '../../src/index.ts';
import { postgres, type PostgresOptions } from '../../src/postgres.ts';
import { runCli, succeed } from '../cli/cli-process.ts';
import { atEnd } from '../support/at-end.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { findPostgres, fromVersion, PostgresServer } from '../support/postgres-server.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { listing, numbered, texts } from '../support/test-store.ts';
import { assertNotOwner, deleteAll, NOT_OWNER, owns } from './ownership/ownership-site.ts';

const found = findPostgres();

/** A store in a database of its own. */
class Site {
  readonly name: string = newSchema();
  readonly objects: string;
  readonly #server: PostgresServer;
  readonly #opened: Store[] = [];

  constructor(t: TestContext, server: PostgresServer) {
    const directory = temporaryDirectory();
    this.objects = join(directory.path, 'objects');
    this.#server = server;
    atEnd(t, async () => {
      await Promise.allSettled(this.#opened.map((store) => store.close()));
      directory.remove();
    });
  }

  async open(database: PostgresOptions = {}, options: Partial<OpenOptions> = {}): Promise<Store> {
    const coordinator = postgres({ ...this.#server.options, database: this.name, maxConnections: 2, ...database });
    const given = { diskless: { interval: 5 }, compaction: { deleteGrace: 0 }, ...options };
    const store = await open({ wal: false, objects: this.objects, coordinator, ...given });
    this.#opened.push(store);
    return store;
  }

  async fill(): Promise<this> {
    await this.#server.script(`CREATE DATABASE ${this.name}`);
    const store = await this.open();
    const stream = await store.stream('s');
    for (const value of numbered(3)) await stream.append(value);
    await store.close();
    return this;
  }

  async copyByTemplate(): Promise<{ database: string }> {
    await this.#server.script(`CREATE DATABASE ${this.name}_copy TEMPLATE ${this.name}`);
    return { database: `${this.name}_copy` };
  }

  async copyByDump(bin: string): Promise<PostgresOptions> {
    const database = `${this.name}_copy`;
    await this.#server.script(`CREATE DATABASE ${database}`);
    this.restoreDump(bin, database);
    return { database };
  }

  restoreDump(bin: string, database: string = this.name): void {
    const input = execFileSync(join(bin, 'pg_dump'), ['--clean', '--if-exists', urlOf(this.#server, this.name)]);
    execFileSync(join(bin, 'psql'), ['-Xq', '-v', 'ON_ERROR_STOP=1', urlOf(this.#server, database)], { input });
  }

  segments(): string[] {
    return readdirSync(join(this.objects, 'segments'));
  }

  /** Leaves the location as version 0.1.0 does. */
  unclaim(): void {
    rmSync(join(this.objects, 'owners'), { recursive: true });
  }
}

function urlOf({ options: { user, password, host, port } }: PostgresServer, database: string): string {
  return `postgresql://${user}:${String(password)}@${host}:${port}/${database}`;
}

async function assertWhole(opening: Promise<Store>): Promise<void> {
  const store = await opening;
  assert.deepEqual(await texts((await store.stream('s')).read()), numbered(3));
  assert.deepEqual((await store.verify()).problems, []);
  await store.close();
}

suite("the owner of a shared store's objects", { skip: 'missing' in found && found.missing }, () => {
  const bin = 'bin' in found ? found.bin : '';
  let server: PostgresServer;
  before(async () => {
    server = await PostgresServer.start(bin);
  });
  after(() => server.stop());

  for (const way of ['template', 'dump'] as const) {
    test(`a copy by ${way} deletes nothing of the original, and owns a copy of the objects`, async (t) => {
      const site = await new Site(t, server).fill();
      const copy = await (way === 'dump' ? site.copyByDump(bin) : site.copyByTemplate());
      const untouched = listing(site.objects);
      await assert.rejects(site.open(copy, { requireOwner: true }), NOT_OWNER);
      await assertNotOwner(site.open(copy));
      await assertWhole(site.open(copy, { readOnly: true }));
      assert.deepEqual(listing(site.objects), untouched);
      const objects = `${site.objects}-copy`;
      cpSync(site.objects, objects, { recursive: true, preserveTimestamps: true });
      await deleteAll(site.open(copy));
      assert.deepEqual([await owns(site.open(copy, { objects })), await owns(site.open())], [true, true]);
      await assertWhole(site.open());
    });
  }

  test('a dump that is restored in place runs, and each process deletes what any has written since', async (t) => {
    const site = await new Site(t, server).fill();
    site.restoreDump(bin);
    const inherited = site.segments();
    for (let run = 0; run < 3; run += 1) {
      const store = await site.open();
      assert.equal(await (await store.stream('s')).append('x'), 3 + run);
      await assertNotOwner(site.open());
      await store.close();
    }
    await deleteAll(site.open());
    assert.deepEqual(site.segments(), inherited);
    const running = await site.open();
    await (await site.open({}, { takeOver: true })).close();
    assert.equal((await running.compact()).deletionError, undefined);
    assert.deepEqual([site.segments(), running.stats().ownership?.isOwner], [[], true]);
    assert.deepEqual(
      readdirSync(join(site.objects, 'owners'), { recursive: true }).filter((name) => name.includes('written')),
      [],
    );
  });

  test('without claims, neither the original nor a copy is the owner, though the copy is blank', async (t) => {
    const site = new Site(t, server);
    await server.script(`CREATE DATABASE ${site.name}`);
    assert.ok(await owns(site.open()));
    const copy = await site.copyByTemplate();
    const store = await site.open();
    await (await store.stream('s')).appendMany(numbered(3));
    await store.close();
    site.unclaim();
    const untouched = listing(site.objects);
    for (const database of [copy, {}]) await assertNotOwner(site.open(database));
    assert.deepEqual(listing(site.objects), untouched);
  });

  test('any number of processes claim at once, by any host name', async (t) => {
    const site = new Site(t, server);
    await server.script(`CREATE DATABASE ${site.name}`);
    const hosts = Array.from({ length: 8 }, (_, index) => (index % 2 === 0 ? 'localhost' : '127.0.0.1'));
    const stores = await Promise.all(hosts.map((host) => site.open({ host })));
    const offsets = await Promise.all(stores.map(async (store) => (await store.stream('s')).append('x')));
    assert.deepEqual(offsets.sort(), [...hosts.keys()]);
    for (const store of stores) assert.equal((await store.compact({ force: true })).deletionError, undefined);
  });

  test(
    'a role that may not ask for the system identifier is the same owner, and its copy is not',
    fromVersion(14),
    async (t) => {
      const site = await new Site(t, server).fill();
      const role = { user: site.name, password: 'dummy', migrate: false };
      const script = `CREATE ROLE ${role.user} LOGIN PASSWORD 'dummy' IN ROLE pg_read_all_data, pg_write_all_data;
      REVOKE EXECUTE ON FUNCTION pg_control_system() FROM PUBLIC`;
      execFileSync(join(bin, 'psql'), ['-Xq', '-c', script, urlOf(server, site.name)]);
      await assertNotOwner(site.open({ ...role, ...(await site.copyByTemplate()) }));
      assert.ok(await owns(site.open(role)));
    },
  );

  test("the command line notes a copy until it takes over, which stops the former owner's deletions", async (t) => {
    const site = await new Site(t, server).fill();
    const copy = await site.copyByTemplate();
    const former = await site.open();
    const place = ['--coordinator', urlOf(server, copy.database), '--objects', site.objects];
    const { code, stderr } = await runCli(['compact', ...place]);
    assert.match(`${code} ${stderr}`, /^0 .*deletes only objects .*take-over/);
    await succeed(['take-over', ...place]);
    await (await former.stream('s')).trim(3);
    assert.ok(NOT_OWNER((await former.compact({ force: true })).deletionError));
    await former.close();
    await assertNotOwner(site.open());
    await assertWhole(site.open(copy));
  });
});
