/**
 * A real PostgreSQL for tests, on the loopback interface, with a data directory of its own. Its programs are found on
 * the machine, in PATH too.
 */
import { randomUUID } from 'node:crypto';
import { chownSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import pg from 'pg';
import type { PostgresOptions } from '../../src/backends/postgres/options.ts';
import { freePorts, hasProgram, run, ServerProcess, until } from './child-processes.ts';
import { temporaryDirectory, type TemporaryDirectory } from './temporary-directory.ts';

/** Each has a directory for each version: those of `scripts/install-services`, and Debian's. */
const INSTALLATIONS = ['/usr/local/lib/millrace-postgres', '/usr/lib/postgresql'];
/** The major version to use instead of the newest. */
const VERSION = process.env['MILLRACE_POSTGRES'];
const START_ATTEMPTS = 3;
const ROLE = 'postgres';
const DATABASE = 'postgres';

/** Set by `scripts/test.mjs`, except with `--isolate`. */
const RUN_FOLDER = process.env['MILLRACE_RUN_FOLDER'];

/** The server refuses to run as root; Debian's packages bring a user for it. */
const IS_ROOT = process.getuid?.() === 0;

/** The directory of the programs, or why there can be none on this machine. */
export function findPostgres(): { bin: string } | { missing: string } {
  const bin = findPrograms();
  const name = VERSION === undefined ? 'PostgreSQL' : `PostgreSQL ${VERSION}`;
  return bin === undefined ? { missing: `${name} is not installed: run scripts/install-services` } : { bin };
}

/** The options of a test whose own statements need a later version than the oldest that millrace supports. */
export function fromVersion(least: number): { skip: string | false } {
  return { skip: Number(VERSION ?? least) < least && `the test needs PostgreSQL ${least}` };
}

function findPrograms(): string | undefined {
  const installed = INSTALLATIONS.filter((root) => existsSync(root));
  const versions = VERSION === undefined ? installed.flatMap((root) => readdirSync(root)) : [VERSION];
  const newestFirst = versions.sort((left, right) => Number(right) - Number(left));
  const directories = newestFirst.flatMap((version) => installed.map((root) => join(root, version, 'bin')));
  const path = VERSION === undefined ? (process.env.PATH ?? '').split(delimiter) : [];
  return [...directories, ...path].find(isComplete);
}

function isComplete(bin: string): boolean {
  return ['initdb', 'pg_ctl', 'postgres'].every((program) => existsSync(join(bin, program)));
}

export class PostgresServer {
  /** How to reach it as its superuser. */
  readonly options: Required<Pick<PostgresOptions, 'host' | 'port' | 'user' | 'password' | 'database'>>;
  readonly #bin: string;
  readonly #directory: TemporaryDirectory;
  readonly #data: string;
  readonly #settings: Readonly<Record<string, string | number>>;
  #process: ServerProcess | undefined;

  private constructor(
    bin: string,
    directory: TemporaryDirectory,
    port: number,
    settings: Readonly<Record<string, string | number>>,
  ) {
    this.#bin = bin;
    this.#settings = settings;
    this.#directory = directory;
    this.#data = join(directory.path, 'data');
    this.options = { host: '127.0.0.1', port, user: ROLE, password: `secret-${randomUUID()}`, database: DATABASE };
  }

  /** `settings`: of the server, beside those of all tests or instead of them. */
  static start(bin: string, settings: Readonly<Record<string, string | number>> = {}): Promise<PostgresServer> {
    return PostgresServer.#start(bin, settings, (server) => server.#create());
  }

  /** A copy that follows this server by streaming replication. */
  startStandby(): Promise<PostgresServer> {
    return PostgresServer.#start(this.#bin, this.#settings, (standby) => standby.#copy(this));
  }

  static async #start(
    bin: string,
    settings: Readonly<Record<string, string | number>>,
    fill: (server: PostgresServer) => Promise<void>,
  ): Promise<PostgresServer> {
    for (let attempt = 1; ; attempt += 1) {
      const [port = 0] = await freePorts(1);
      const server = new PostgresServer(bin, temporaryDirectory(), port, settings);
      try {
        await fill(server);
        await server.restart();
        return server;
      } catch (error) {
        await server.stop();
        // Somebody else may have taken the port meanwhile.
        if (attempt === START_ATTEMPTS) throw error;
      }
    }
  }

  /** Copying takes a tenth of the time of `initdb`. The copies have the same password and system identifier. */
  async #create(): Promise<void> {
    if (RUN_FOLDER === undefined) return this.#initialize();
    const template = join(RUN_FOLDER, 'postgres');
    if (existsSync(template)) {
      await run('cp', ['-Rp', `${template}/.`, this.#directory.path]);
      Object.assign(this.options, { password: readFileSync(join(template, 'password'), 'utf8') });
      return;
    }
    await this.#initialize();
    const draft = `${template}-${randomUUID()}`;
    await run('cp', ['-Rp', this.#directory.path, draft]);
    try {
      renameSync(draft, template);
    } catch (error) {
      // Another process may have been first.
      if (!existsSync(template)) throw error;
    }
  }

  async #initialize(): Promise<void> {
    mkdirSync(this.#data);
    const passwordFile = join(this.#directory.path, 'password');
    writeFileSync(passwordFile, this.options.password as string);
    if (IS_ROOT) {
      const uid = Number(await run('id', ['-u', ROLE]));
      for (const path of [this.#directory.path, this.#data, passwordFile]) chownSync(path, uid, -1);
    }
    const settings = ['-D', this.#data, '-U', ROLE, '-A', 'scram-sha-256', '--pwfile', passwordFile];
    await this.#run('initdb', [...settings, '--no-sync', '-E', 'UTF8', '--locale', 'C']);
  }

  async #copy(primary: PostgresServer): Promise<void> {
    const { host, port, user, password } = primary.options;
    Object.assign(this.options, { password });
    if (IS_ROOT) chownSync(this.#directory.path, Number(await run('id', ['-u', ROLE])), -1);
    const source = `host=${host} port=${port} user=${user} password=${password as string}`;
    await this.#run('pg_basebackup', ['-D', this.#data, '-d', source, '-R', '-c', 'fast', '--no-sync']);
  }

  get log(): string {
    return readFileSync(join(this.#directory.path, 'log'), 'latin1');
  }

  /** Makes a standby a primary. */
  async promote(): Promise<void> {
    // The snapshot of `SELECT pg_promote()` can block the replay that it waits for.
    await this.#run('pg_ctl', ['-D', this.#data, '-W', 'promote']);
    await until('the promotion', async () => (await this.query('SELECT WHERE pg_is_in_recovery()')).length === 0);
  }

  /** Starts it, after the first time with recovery from whatever it was stopped by. */
  async restart(): Promise<void> {
    const settings = {
      port: this.options.port,
      listen_addresses: '127.0.0.1',
      unix_socket_directories: '',
      // The machine itself does not fail in these tests: what was written is there after any crash of the server.
      fsync: 'off',
      full_page_writes: 'off',
      max_connections: 200,
      shared_buffers: '32MB',
      ...this.#settings,
    };
    const args = Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
    // The program that changes the user stays between this process and the server: each ends when its parent does.
    const server = [join(this.#bin, 'postgres'), '-D', this.#data, ...args];
    const watched = hasProgram('setpriv') ? ['setpriv', '--pdeathsig', 'KILL', ...server] : server;
    const [program = '', ...rest] = asOwner(watched);
    this.#process = new ServerProcess(program, rest, join(this.#directory.path, 'log'));
    await until('an answer of PostgreSQL', () => this.#answers());
  }

  /** `immediate` is a crash: sessions are ended in the middle of whatever they do. */
  async halt(mode: 'fast' | 'immediate'): Promise<void> {
    await this.#run('pg_ctl', ['-D', this.#data, '-m', mode, '-w', 'stop']);
    await this.#process?.kill();
    this.#process = undefined;
  }

  async stop(): Promise<void> {
    if (this.#process?.isRunning === true) await this.halt('immediate').catch(() => this.#process?.kill());
    this.#directory.remove();
  }

  /** A session of the superuser, for the caller to end. */
  async connect(): Promise<pg.Client> {
    const client = new pg.Client(this.options);
    await client.connect();
    return client;
  }

  /** Runs a statement as the superuser. */
  async query<Row extends object>(text: string, values: readonly unknown[] = []): Promise<Row[]> {
    const client = await this.connect();
    try {
      return (await client.query<Row>(text, [...values])).rows;
    } finally {
      await client.end();
    }
  }

  /** Runs several statements as the superuser. */
  async script(text: string): Promise<void> {
    const client = await this.connect();
    try {
      await client.query(text);
    } finally {
      await client.end();
    }
  }

  /** A schema as SQL statements, from `pg_dump`. */
  async dump(schema: string): Promise<string> {
    const { host, port, user, password } = this.options;
    const source = `host=${host} port=${port} user=${user} password=${password as string}`;
    const text = await run(join(this.#bin, 'pg_dump'), ['-d', source, '-n', schema, '--inserts', '--no-owner']);
    return text.replace(/^(--.*|\\.*|)\n/gm, '');
  }

  async #answers(): Promise<boolean> {
    assertRunning(this.#process);
    return this.query('SELECT 1').then(
      () => true,
      () => false,
    );
  }

  async #run(program: string, args: readonly string[]): Promise<void> {
    const [first = '', ...rest] = asOwner([join(this.#bin, program), ...args]);
    await run(first, rest);
  }
}

function assertRunning(server: ServerProcess | undefined): void {
  if (server?.isRunning !== true) throw new Error('PostgreSQL ended while it started');
}

/** The command as a user that the server, or a pooler, agrees to run as. */
export function asOwner(command: readonly string[]): string[] {
  return IS_ROOT ? ['runuser', '-u', ROLE, '--', ...command] : [...command];
}
