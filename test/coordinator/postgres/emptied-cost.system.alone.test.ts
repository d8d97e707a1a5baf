/** What it costs the server to expire and delete streams beside idle ones. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Session } from '../../../src/backends/postgres/session.ts';
import { commitRuns, makeStream, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { watchConfigs } from '../../../src/coordinator/configs.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { trimRuns } from '../../support/retention.ts';

const found = findPostgres();
const skip = 'missing' in found && found.missing;
const OLD = { firstTimestamp: 1e11, lastTimestamp: 1e11 };

test('emptied streams are found by an index, and share transactions', { skip }, async (t) => {
  assert.ok('bin' in found);
  const server = await PostgresServer.start(found.bin);
  atEnd(t, () => server.stop());
  const { mock: lists } = t.mock.method(Session.prototype, 'list');
  const { mock: transactions } = t.mock.method(Session.prototype, 'beginWrite');
  for (const idle of [1_000, 10_000]) {
    const schema = newSchema();
    const coordinator = await openOn(server, { schema });
    atEnd(t, () => coordinator.close());
    const emptied = async (): Promise<number[]> => {
      await watchConfigs(coordinator)();
      lists.resetCalls();
      return coordinator.emptiedStreams();
    };
    await makeStream(coordinator, 'plain');
    assert.deepEqual([await emptied(), lists.callCount()], [[], 0]);

    await makeStream(coordinator, 'model', { retention: { maxAge: 1_000, deleteWhenEmpty: true } });
    await server.script(`SET search_path = ${schema};
      INSERT INTO streams SELECT copy.* FROM streams AS model, generate_series(3, ${idle + 130}) AS id,
        jsonb_populate_record(model, jsonb_build_object('stream_id', id, 'name', id)) AS copy
        WHERE model.name = 'model';
      UPDATE counters SET next = 100000 WHERE name = 'stream'; ANALYZE streams`);
    const due = Array.from({ length: 128 }, (_, at) => 3 + at);
    // One has more runs than the first look shows.
    const runsOf = (id: number) => Array.from({ length: id === 10 ? 300 : 1 }, (_, at) => sampleRun(id, at, 1, OLD));
    await commitRuns(coordinator, due.flatMap(runsOf));
    transactions.resetCalls();
    assert.deepEqual(new Map(await trimRuns(coordinator)), new Map(due.map((id) => [id, runsOf(id).length])));
    assert.deepEqual(await emptied(), due);
    const plan = JSON.stringify(await server.query(`EXPLAIN ANALYZE ${lists.calls[0]?.arguments[0]}`));
    assert.match(plan, /streams_emptied[^"]*actual[^"]*rows=128\b/);
    assert.doesNotMatch(plan, /Rows Removed/);
    assert.deepEqual(await coordinator.deleteEmptied(due), due);
    assert.equal(transactions.callCount(), 3);
  }
});
