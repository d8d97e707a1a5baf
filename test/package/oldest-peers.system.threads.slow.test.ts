/** The package works with the oldest version that it allows of each peer dependency. They come from the registry. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { buildSync } from 'esbuild';
import { ROOT } from '../docs/snippets.ts';
import { startCeph, whyNoCeph } from '../support/ceph-server.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { temporaryDirectory, type TemporaryDirectory } from '../support/temporary-directory.ts';

const RUN_MS_MAX = 300_000;
const PROGRAM = JSON.stringify(new URL('peers-program.ts', import.meta.url));

type Manifest = Readonly<Record<'dependencies' | 'peerDependencies', Record<string, string>>>;

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as Manifest;
let project: TemporaryDirectory;

before(() => {
  project = temporaryDirectory();
  const oldest = Object.entries(manifest.peerDependencies).map(([name, range]) => {
    assert.match(range, /^\^\d+\.\d+\.\d+$/);
    return `${name}@${range.slice(1)}`;
  });
  writeFileSync(join(project.path, 'package.json'), '{}');
  const install = ['install', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', ...oldest];
  // `scripts/test.mjs` passes the certificates on under another name.
  const env = { NODE_EXTRA_CA_CERTS: process.env['MILLRACE_REGISTRY_CA_CERTS'], ...process.env };
  execFileSync('npm', ['--prefix', project.path, ...install], { env, stdio: 'pipe', timeout: RUN_MS_MAX });
  const installed = join(project.path, 'node_modules/millrace');
  for (const path of ['package.json', 'dist/bundle'])
    cpSync(join(ROOT, path), join(installed, path), { recursive: true });
  mkdirSync(join(installed, 'node_modules'));
  for (const name of Object.keys(manifest.dependencies)) {
    symlinkSync(join(ROOT, 'node_modules', name), join(installed, 'node_modules', name), 'junction');
  }
});

after(() => project.remove());

/** Calls a function of the program with entries of the installed package and `options`. Returns what it printed. */
function call(name: string, entries: readonly string[], options?: object): string {
  const args = [...entries.map((entry) => `await import('${entry}')`), JSON.stringify(options ?? null)];
  writeFileSync(join(project.path, 'app.mjs'), `await (await import(${PROGRAM})).${name}(${args.join(', ')});`);
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const settings = { cwd: project.path, env, encoding: 'utf8', timeout: RUN_MS_MAX } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, ['--test-reporter=tap', 'app.mjs'], settings);
  assert.equal(status, 0, stdout + stderr);
  return stdout;
}

/** The same from a bundle that contains the peers, in a directory where they are not installed. */
function callBundled(name: string, entry: string, options: object, splitting: boolean): void {
  const program = `
    import * as library from 'millrace';
    import * as peer from '${entry}';
    library.setWorkerFiles({ wal: new URL('wal.mjs', import.meta.url), pool: new URL('pool.mjs', import.meta.url) });
    await (await import(${PROGRAM})).${name}(library, peer, ${JSON.stringify(options)});`;
  writeFileSync(join(project.path, 'bundled.mjs'), program);
  const out = temporaryDirectory();
  try {
    buildSync({
      absWorkingDir: project.path,
      entryPoints: { app: 'bundled.mjs', wal: 'millrace/workers/wal', pool: 'millrace/workers/pool' },
      bundle: true,
      platform: 'node',
      format: 'esm',
      splitting,
      outdir: out.path,
      outExtension: { '.js': '.mjs' },
      external: ['piscina', 'file:*'],
      banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
      logLevel: 'error',
    });
    symlinkSync(join(project.path, 'node_modules/millrace/node_modules'), join(out.path, 'node_modules'), 'junction');
    execFileSync(process.execPath, ['app.mjs'], { cwd: out.path, stdio: 'pipe', timeout: RUN_MS_MAX });
  } finally {
    out.remove();
  }
}

test('the oldest pg serves a shared store, also from a bundle', async (t) => {
  const postgres = findPostgres();
  if ('missing' in postgres) {
    t.skip(postgres.missing);
    return;
  }
  const server = await PostgresServer.start(postgres.bin);
  t.after(() => server.stop());
  call('usePostgres', ['millrace', 'millrace/postgres'], server.options);
  callBundled('usePostgres', 'millrace/postgres', { ...server.options, schema: 'bundled' }, true);
});

test('the oldest @aws-sdk/client-s3 serves a store, also from a bundle', { skip: whyNoCeph() ?? false }, async (t) => {
  const server = await startCeph();
  t.after(() => server.stop());
  await server.createBucket('peers');
  const options = { bucket: 'peers', endpoint: server.endpoint, credentials: server.owner };
  call('useS3', ['millrace', 'millrace/s3'], options);
  callBundled('useS3', 'millrace/s3', { ...options, prefix: 'split/' }, true);
  callBundled('useS3', 'millrace/s3', { ...options, prefix: 'whole/' }, false);
});

test('the oldest fast-check runs the contract suites', () => {
  assert.match(call('declareContracts', ['millrace/testing']), /^# pass [1-9]/m);
});
