/** A Next.js application of the files in docs/guides/deploying.md and the packed package, without optional peers. */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileNameOf, ROOT } from '../../docs/snippets.ts';
import { freePorts, until } from '../../support/child-processes.ts';

export const NEXT = 'node_modules/next/dist/bin/next';
export const HOST = '127.0.0.1';
const PACKAGES = [
  'next@16.5.3',
  'react@19.3.1',
  'react-dom@19.3.1',
  'typescript@6.0.3',
  '@types/react@19.3.4',
  '@types/node@26',
];
/** With these Next.js contacts nobody. The version check of `next dev` waits for a browser, and none connects. */
const OFFLINE_ENV = { NEXT_TELEMETRY_DISABLED: '1', NEXT_IGNORE_INCORRECT_LOCKFILE: '1' };
const OFFLINE_CONFIG = { agentRules: false, experimental: { agentUpgrade: false, mcpServer: false } };

const FILES: Readonly<Record<string, string>> = {
  'package.json': '{ "private": true }',
  'tsconfig.json': JSON.stringify({
    compilerOptions: { strict: true, module: 'esnext', moduleResolution: 'bundler', paths: { '@/*': ['./*'] } },
  }),
  'app/layout.tsx': `export default function Layout({ children }: { children: React.ReactNode }) {
    return <html><body>{children}</body></html>;
  }`,
  // Needs the pool threads and the kernels.
  'app/flush/route.ts': `import { getStore } from '@/lib/store';
  export async function POST() {
    const store = await getStore();
    await store.flush();
    await store.compact({ force: true });
    const { records, problems } = await store.verify();
    return Response.json({ records, problems });
  }`,
};

export function install(folder: string): void {
  const write = (name: string, text: string): void => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  };
  for (const [name, text] of Object.entries(FILES)) write(name, text);
  const guide = readFileSync(join(ROOT, 'docs/guides/deploying.md'), 'utf8');
  for (const [, code = ''] of guide.matchAll(/^```tsx?\n(.*?)^```/gms)) {
    write((fileNameOf(code) ?? assert.fail(code)).replace('next.config', 'guide.config'), code);
  }
  const pack = ['pack', '--ignore-scripts', '--silent', '--pack-destination', folder];
  const tarball = execFileSync('npm', pack, { cwd: ROOT, encoding: 'utf8' }).trim();
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'];
  execFileSync('npm', ['install', '--prefix', folder, ...flags, join(folder, tarball), ...PACKAGES]);
}

/** `members` is source text, in which `guide` is the guide's configuration. */
export function configure(folder: string, members: string): void {
  const text = `import guide from './guide.config';
    export default { ...${JSON.stringify(OFFLINE_CONFIG)}, ${members} };`;
  writeFileSync(join(folder, 'next.config.ts'), text);
}

export function build(cwd: string, ...flags: string[]): void {
  const options = { cwd, env: { ...process.env, ...OFFLINE_ENV }, encoding: 'utf8', timeout: 600_000 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [NEXT, 'build', ...flags], options);
  assert.equal(status, 0, stdout + stderr);
  assert.doesNotMatch(stdout + stderr, /warning|not found/i);
}

/** Sends a GET, or a POST if there is a body, and returns the text of the successful answer. */
export type Ask = (path: string, body?: string) => Promise<string>;

/** Runs a server while `use` does, and then kills it with its children. */
export async function serving(cwd: string, args: readonly string[], use: (ask: Ask) => Promise<void>): Promise<void> {
  const port = String((await freePorts(1))[0]);
  const env = { ...process.env, ...OFFLINE_ENV, HOSTNAME: HOST, PORT: port };
  const child = spawn(process.execPath, args, { cwd, env, detached: true });
  const closed = once(child, 'close');
  const kill = (): void => {
    if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, 'SIGKILL');
  };
  process.once('SIGINT', kill);
  let log = '';
  for (const output of [child.stdout, child.stderr]) output.on('data', (data) => (log += String(data)));
  try {
    await until('the start of Next.js', async () => log.includes('Ready') || child.exitCode !== null);
    assert.equal(child.exitCode, null, log);
    await use(async (path, body) => {
      const response = await fetch(`http://${HOST}:${port}${path}`, body === undefined ? {} : { method: 'POST', body });
      assert.equal(response.status, 200, log);
      return response.text();
    });
  } finally {
    process.off('SIGINT', kill);
    kill();
    await closed;
  }
}
