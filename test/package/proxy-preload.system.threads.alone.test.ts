/** Preloads in the threads that use S3. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { MemoryBucket } from '../support/memory-bucket.ts';
import { ScriptedServer } from '../support/scripted-server.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { LIBRARY } from './project.ts';

const S3 = JSON.stringify(new URL('../../dist/bundle/s3.js', import.meta.url));
const PRELUDE = `
  import { open } from ${LIBRARY};
  import { s3 } from ${S3};
  const credentials = { accessKeyId: 'dummy', secretAccessKey: 'dummy' };
  const at = (prefix) => s3({ bucket: 'bucket', prefix, endpoint: process.env.ENDPOINT, credentials });`;

const FILES = {
  /** Marks requests where a real one would redirect them. */
  'proxy.cjs': `
    const http = require('node:http');
    const { request } = http;
    http.request = (given, ...rest) => request({ ...given, headers: { ...given.headers, via: 'proxy' } }, ...rest);
    require('node:module').syncBuiltinESMExports();`,
  'audit.mjs': `import { open } from ${LIBRARY}; globalThis.audit = await open({ dir: 'audit', wal: false });`,
  'listener.mjs': `
    import { createServer } from 'node:net';
    const server = createServer().listen(Number(process.env.LISTENER ?? 0), '127.0.0.1').unref();
    server.on('listening', () => (process.env.LISTENER = server.address().port));`,
  'late.mjs': `
    import http from 'node:http';
    import { syncBuiltinESMExports } from 'node:module';
    import { isMainThread } from 'node:worker_threads';
    const fail = () => { throw new Error('address in use'); };
    // In the middle of the first job.
    if (!isMainThread) http.request = () => (setImmediate(fail), new http.OutgoingMessage());
    syncBuiltinESMExports();`,
  'uploader.mjs': `
    ${PRELUDE}
    import { threadId } from 'node:worker_threads';
    const store = await open({ dir: 'log' + threadId, wal: false, objects: at('log' + threadId + '/') });
    await (await store.stream('s')).append('started');
    await store.close();`,
  'app.mjs': `
    ${PRELUDE}
    const store = await open({ dir: 'store', wal: false, objects: at('store/') });
    const stream = await store.stream('s');
    for (const value of ['a', 'b']) await stream.append(value);
    await store.compact({ force: true });
    await store.backup(at('backup/'));
    await store.close();
    await globalThis.audit?.close();`,
};

/** Flushes twice, merges and backs up. Returns the `via` header of every request, and what the program warned of. */
async function runApp(t: TestContext, NODE_OPTIONS: string, ...flags: string[]): Promise<[Set<unknown>, string]> {
  const folder = temporaryDirectory();
  const server = new ScriptedServer();
  const bucket = new MemoryBucket();
  t.after(() => server.close().then(() => folder.remove()));
  server.script((request) => bucket.answer(request));
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder.path, name), text);
  const options = {
    cwd: folder.path,
    env: { ...process.env, NODE_OPTIONS, ENDPOINT: await server.listen() },
    timeout: 300_000,
  };
  const { stderr } = await promisify(execFile)(process.execPath, [...flags, 'app.mjs'], options);
  const uploads = server.received.filter(
    ({ method, url }) => method === 'PUT' && /\/(store|backup)\/.*\.seg/.test(url),
  );
  assert.deepEqual(
    uploads.map(({ url }) => url.split('/')[2]),
    ['store', 'store', 'store', 'backup'],
  );
  return [new Set(server.received.map(({ headers }) => headers.via)), stderr];
}

test('flushes, merges and backups take the proxy of a preload', async (t) => {
  const [routes, warnings] = await runApp(t, '--require ./proxy.cjs');
  assert.deepEqual(routes, new Set(['proxy']));
  assert.doesNotMatch(warnings, /MILLRACE_PRELOAD_SKIPPED/);
});

test('they take it from a preload on the command line too', async (t) => {
  assert.deepEqual((await runApp(t, '', '--require', './proxy.cjs'))[0], new Set(['proxy']));
});

for (const preload of ['audit.mjs', 'listener.mjs', 'late.mjs']) {
  test(`${preload}, which fails in a second thread, is skipped with a warning`, async (t) => {
    const [, warnings] = await runApp(t, `--import ./${preload}`);
    assert.match(warnings, /MILLRACE_PRELOAD_SKIPPED/);
  });
}

test('a preload that uploads from every thread does not start threads without end', async (t) => {
  const [, warnings] = await runApp(t, '--import ./uploader.mjs');
  assert.doesNotMatch(warnings, /MILLRACE_PRELOAD_SKIPPED/);
});
