/** The service of docs/guides/deploying.md with the packed package, under a pm2 daemon of its own. */
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { fileNameOf, pageAt, ROOT } from '../../docs/snippets.ts';

const PM2 = 'pm2@7.1.5';
export const NPM_FLAGS = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'];
/** With these, and without keys in its environment, pm2 contacts nobody. */
const OFFLINE = { PM2_PROGRAMMATIC: 'true', PM2_DISABLE_VERSION_CHECK: 'true', PM2_NO_INTERACTION: 'true' };

/** Beside the service, so that `npm ci` leaves it alone. Returns its script. */
export function installPm2(folder: string): string {
  execFileSync('npm', ['install', '--prefix', folder, ...NPM_FLAGS, PM2]);
  return join(folder, 'node_modules/pm2/bin/pm2');
}

export function installService(folder: string, mode: string): void {
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  for (const { code, language } of pageAt('docs/guides/deploying.md').snippets) {
    const name = fileNameOf(code);
    // The files in TypeScript are those of Next.js.
    if (name === undefined || language !== 'js') continue;
    writeFileSync(join(folder, name), code.replace("'cluster'", `'${mode}'`));
  }
  const pack = ['pack', '--ignore-scripts', '--silent', '--pack-destination', folder];
  const tarball = execFileSync('npm', pack, { cwd: ROOT, encoding: 'utf8' }).trim();
  execFileSync('npm', ['install', ...NPM_FLAGS, `./${tarball}`], { cwd: folder });
}

export class Supervisor {
  readonly port: number;
  readonly #script: string;
  readonly #options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv; readonly timeout: number };
  readonly #home: string;

  constructor(script: string, cwd: string, port: number) {
    this.port = port;
    this.#script = script;
    this.#home = join(cwd, '.pm2');
    mkdirSync(this.#home);
    // pm2 asks for its latest version where this file is missing.
    writeFileSync(join(this.#home, 'touch'), '');
    const env = { PATH: process.env['PATH'], HOME: cwd, PM2_HOME: this.#home, PORT: String(port), ...OFFLINE };
    this.#options = { cwd, env, timeout: 120_000 };
  }

  async run(...args: string[]): Promise<string> {
    return (await promisify(execFile)(process.execPath, [this.#script, ...args], this.#options)).stdout;
  }

  async state(): Promise<{ pid: number; restarts: number }> {
    const list = JSON.parse(await this.run('jlist')) as { pid: number; pm2_env: { restart_time: number } }[];
    assert.equal(list.length, 1);
    return { pid: list[0]!.pid, restarts: list[0]!.pm2_env.restart_time };
  }

  /** All that the service and the daemon have printed. */
  logs(): string {
    const files = readdirSync(join(this.#home, 'logs')).map((name) => join('logs', name));
    return [...files, 'pm2.log'].map((file) => readFileSync(join(this.#home, file), 'utf8')).join('');
  }
}
