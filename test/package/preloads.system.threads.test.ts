/** What worker threads get of Node's options. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CLI, LIBRARY, project, TOUR } from './project.ts';

const OBJECTS = JSON.stringify(new URL('../../src/object/directory-object-store.ts', import.meta.url));
const LOG = `process.getBuiltinModule('fs').writeSync(1, 'preloaded\\n');`;
const FILES = {
  'a "b" -c.cjs': LOG,
  'pre.cjs': LOG,
  'pre.mjs': LOG,
  'app.mjs': `import { tour } from ${TOUR}; await tour(await import(${LIBRARY}), '.');`,
};

for (const NODE_OPTIONS of [
  String.raw`-r ./pre.cjs  --require="./a \"b\" -c.cjs" "--import" ./pre.mjs`,
  '--loader ./pre.mjs --experimental_loader=./pre.cjs',
  '--title app --use-openssl-ca --import=./pre.mjs --max-old-space-size=512 --disable-wasm-trap-handler',
]) {
  test(`WAL and pool threads run no preload of ${NODE_OPTIONS}`, (t) => {
    const run = project(t, { ...FILES, 'empty.mjs': '' });
    const withoutStore = run([process.execPath, 'empty.mjs'], { NODE_OPTIONS });
    assert.match(withoutStore, /preloaded/);
    assert.equal(run([process.execPath, 'app.mjs'], { NODE_OPTIONS }), withoutStore);
  });
}

test('threads get the options of the configuration file and of the command line, but not their preloads', (t) => {
  const nodeOptions = { 'use-env-proxy': true, warnings: false, 'max-http-header-size': 1111, require: ['./pre.cjs'] };
  const files = {
    ...FILES,
    'flat.json': JSON.stringify({ nodeOptions }),
    'versions.json': JSON.stringify({
      configs: [{ nodeVersion: Number.parseInt(process.versions.node), config: { nodeOptions } }],
    }),
    '.pnp.cjs': `
      const { maxHeaderSize, globalAgent } = require('http');
      const seen = [maxHeaderSize, Boolean(globalAgent.options.proxyEnv), require('dns').getDefaultResultOrder()];
      require('fs').writeSync(1, seen + '\\n');`,
  };
  const flags = '--title app --stack-size=900 -r ./.pnp.cjs --import ./pre.mjs --dns-result-order ipv6first'.split(' ');
  const main = ['--disallow-code-generation-from-strings', '--input-type', 'module', '--eval', FILES['app.mjs']];
  for (const [file, more, size] of [
    ['flat.json', [], 1111],
    ['versions.json', ['--max-http-header-size', '2222'], 2222],
  ] as const) {
    const run = project(t, files);
    const output = run([process.execPath, `--config-file=${file}`, ...flags, ...more, ...main], {
      NODE_OPTIONS: undefined,
    });
    const lines = output.trim().split('\n');
    const reports = lines.filter((line) => line !== 'preloaded');
    assert.equal(lines.length - reports.length, 2, 'only the main thread runs the two preloads');
    assert.ok(reports.length >= 4, 'the main thread, two WAL threads and a pool thread');
    assert.deepEqual([...new Set(reports)], [`${size},true,ipv6first`]);
  }
});

test('an option for the main program in NODE_OPTIONS keeps no thread from loading its file', (t) => {
  const program = `${FILES['app.mjs']} console.log('done');`;
  const output = project(t, FILES)([process.execPath, '--eval', program], { NODE_OPTIONS: '--input-type=module' });
  assert.equal(output, 'done\n');
});

test('threads do not get the names of the profiles, which they would overwrite', (t) => {
  const names = ['--cpu-prof-name', 'app.cpuprofile', '--heap_prof_name=app.heapprofile'];
  const flags = ['--cpu-prof', '--heap-prof', ...names];
  for (const [given, NODE_OPTIONS] of [
    [flags, ''],
    [[], flags.join(' ')],
  ] as const) {
    const run = project(t, { 'app.mjs': `await (await import(${LIBRARY})).open('data'); process.exit(0);` });
    run([process.execPath, ...given, 'app.mjs'], { NODE_OPTIONS });
    for (const kind of ['cpu', 'heap']) {
      const list = `fs.globSync('*.${kind}profile').sort().join(' ')`;
      assert.match(run([process.execPath, '--print', list]), /^(CPU|Heap)\.\d+\..* app\.\w+\n$/);
    }
  }
});

test("a load test under --watch takes none of Node's messages for those of its threads", (t) => {
  const run = project(t, {
    'load.mjs': `
      import { load } from ${LIBRARY.replace('index.js', 'load.js')};
      const options = { target: 'data', rate: 50, seconds: 1, warmUp: 0, threads: 1, verify: true };
      const { sent, verification } = await load(options);
      console.log(sent, verification.read);`,
  });
  // This is how the watcher tells its child to report modules.
  assert.equal(run([process.execPath, 'load.mjs'], { WATCH_REPORT_DEPENDENCIES: '1' }), '50 50\n');
});

test('load threads run no preload', (t) => {
  const load = 'load store --threads 1 --seconds 1 --warm-up 0 --rate 10 --slot-bytes 65536'.split(' ');
  // The exit code says whether the machine kept up.
  const command = ['sh', '-c', '"$@" --json || true', 'sh', process.execPath, CLI, ...load] as const;
  assert.match(project(t, FILES)(command, { NODE_OPTIONS: '-r ./pre.cjs' }), /^preloaded\n\{/);
});

test("threads keep the environment, the other options and Yarn's resolver", (t) => {
  const report = `require('fs').writeSync(1, process.env.AWS_REGION + ' ' + require('http').maxHeaderSize + '\\n');`;
  const run = project(t, { ...FILES, '.pnp.cjs': report, 'dotenv.cjs': `process.env.AWS_REGION += '-1';` });
  const NODE_OPTIONS = '-r ./dotenv.cjs --title app --require ./.pnp.cjs --max-http-header-size 12345';
  const lines = run([process.execPath, 'app.mjs'], { NODE_OPTIONS, AWS_REGION: 'test' }).trim().split('\n');
  assert.ok(lines.length >= 4, 'the main thread, two WAL threads and a pool thread');
  assert.deepEqual([...new Set(lines)], ['test-1 12345']);
});

test("an application's own object store module still gets its loader", (t) => {
  const run = project(t, {
    'loader.mjs': `export const resolve = (name, context, next) => next(name === 'app:objects' ? ${OBJECTS} : name);`,
    'app.mjs': `
      import { open } from ${LIBRARY};
      import { openObjectStore } from 'app:objects';
      import { tour } from ${TOUR};
      const descriptor = { module: 'app:objects', options: { root: process.cwd() + '/objects' } };
      const objects = { descriptor, open: async () => openObjectStore(descriptor.options) };
      await tour({ open: (options) => open({ ...options, objects }) }, '.');
    `,
  });
  run([process.execPath, 'app.mjs'], { NODE_OPTIONS: '--loader ./loader.mjs' });
});

test('preloads are found after the program has changed its working directory', (t) => {
  const files = {
    'pre.cjs': 'globalThis.required = true;',
    'pre.mjs': 'globalThis.imported = true;',
    'objects.mjs': `
      export * from ${OBJECTS};
      if (!globalThis.required || !globalThis.imported) throw new Error('a preload is missing');`,
    'app.mjs': `
      import { mkdirSync } from 'node:fs';
      import { open } from ${LIBRARY};
      import { openObjectStore } from './objects.mjs';
      mkdirSync('home');
      process.chdir('home');
      const options = { root: process.cwd() + '/objects' };
      const descriptor = { module: import.meta.resolve('./objects.mjs'), options };
      const objects = { descriptor, open: async () => openObjectStore(descriptor.options) };
      await using store = await open({ dir: 'data', objects });
      await (await store.stream('s')).append('a');
      await store.flush();`,
  };
  const preloads = ['-r', './pre.cjs', '--import=./pre.mjs'];
  project(t, files)([process.execPath, ...preloads, 'app.mjs']);
  project(t, files)([process.execPath, 'app.mjs'], { NODE_OPTIONS: preloads.join(' ') });
});
