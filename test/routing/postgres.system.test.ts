import assert from 'node:assert/strict';
import { test } from 'node:test';
import { postgres } from '../../src/postgres.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { StoreFolder } from '../support/test-store.ts';
import { BY_TENANT, contents, line } from './lines.ts';

const found = findPostgres();
const skip = 'missing' in found && found.missing;

test('two stores on PostgreSQL create the same streams, and one that the other has deleted', { skip }, async (t) => {
  const server = await PostgresServer.start((found as { bin: string }).bin);
  try {
    const folder = new StoreFolder(t);
    const database = { ...server.options, schema: newSchema() };
    await using store = await folder.open({ wal: false, coordinator: postgres(database) });
    await using other = await folder.open({ wal: false, coordinator: postgres(database) });
    const lines = Array.from({ length: 50 }, (_, tenant) => line(tenant));
    await Promise.all([store, other].map((each) => each.appendLines(lines.join('\n'), BY_TENANT)));
    await other.deleteStream('logs.0');
    await Promise.all([1, 2].map((n) => store.appendLines(`${line(0, n)}\n${line(1, n)}`, BY_TENANT)));
    assert.deepEqual(await contents(other), {
      ...Object.fromEntries(lines.map((text, tenant) => [`logs.${tenant}`, [text, text]])),
      'logs.0': [line(0, 1), line(0, 2)],
      'logs.1': [line(1), line(1), line(1, 1), line(1, 2)],
    });
  } finally {
    await server.stop();
  }
});
