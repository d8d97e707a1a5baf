/** Shared stores work beside OpenTelemetry's instrumentation of `pg`, with each of its options. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { atEnd } from '../../support/at-end.ts';
import { run } from '../../support/child-processes.ts';
import { findPgBouncer, startPgBouncer } from '../../support/pgbouncer.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const found = findPostgres();
const imported = (path: string): string => `await import(${JSON.stringify(new URL(path, import.meta.url))})`;

for (const isPooled of [false, true]) {
  const skip = 'missing' in found ? found.missing : isPooled && !findPgBouncer() && 'PgBouncer is not installed';
  test(`traced commits take one round trip${isPooled ? ' behind PgBouncer' : ''}`, { skip }, async (t) => {
    assert.ok('bin' in found);
    const server = await PostgresServer.start(found.bin);
    atEnd(t, () => server.stop());
    const pooler = isPooled ? await startPgBouncer(server, { pooled: 'pool_mode=transaction' }) : undefined;
    atEnd(t, () => pooler?.stop());
    const directory = temporaryDirectory();
    atEnd(t, () => directory.remove());
    const place = { ...server.options, ...(pooler && { port: pooler.port, database: 'pooled' }) };
    const options = JSON.stringify({ ...place, objects: directory.path, triesEach: !isPooled });
    const entries = `${imported('../../../src/index.ts')}, ${imported('../../../src/postgres.ts')}`;
    const call = `(${imported('../../package/traced-program.ts')}).useTraced(${entries}, ${options})`;
    const printed = await run(process.execPath, ['-e', `(async () => ${call})()`], 240_000);
    assert.deepEqual(JSON.parse(printed), { plain: [1, 1], propagated: [1, 1], warnings: [] });
    assert.doesNotMatch(server.log, /ERROR|WARNING/);
  });
}
