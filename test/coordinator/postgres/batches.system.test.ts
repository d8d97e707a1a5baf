/** Batches in PostgreSQL, beyond the contract: what they cost, and stores that race. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import pg from 'pg';
import { isMillraceError, open, type Store } from '../../../src/index.ts';
import { postgres as describePostgres } from '../../../src/postgres.ts';
import { makeStream, reserveKey, sampleBatches, sampleRun } from '../../../src/testing/coordinator/samples.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema, openOn } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { collect, StoreFolder } from '../../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;

describe('batches in PostgreSQL', { skip }, () => {
  let server: PostgresServer;
  before(async () => {
    if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop());

  test('a commit of many takes as many round trips as a commit of one', async (t) => {
    const coordinator = await openOn(server, { schema: newSchema(), maxConnections: 1 });
    atEnd(t, () => coordinator.close());
    const { mock } = t.mock.method(pg.Client.prototype, 'query');
    const roundTrips = async (count: number): Promise<number> => {
      const ids: number[] = [];
      while (ids.length < count) ids.push(await makeStream(coordinator, `${ids.length} of ${count}`));
      const publishers = [{ reference: 'p', previousId: undefined, publishingId: 1, offset: 0 }];
      const runs = ids.map((streamId) => sampleRun(streamId, 0, 1, { publishers }));
      const batches = ids.map((streamId, run) => [{ streamId, run, expectedOffset: 0, offsets: new Map([['c', 0]]) }]);
      const commit = sampleBatches(await reserveKey(coordinator), runs, batches);
      mock.resetCalls();
      await coordinator.commitBatches(commit);
      return mock.callCount();
    };
    const ofOne = await roundTrips(1);
    assert.ok(ofOne > 0);
    assert.equal(await roundTrips(30), ofOne);
  });

  test('stores that race to copy a stream copy each record once', async (t) => {
    const objects = new StoreFolder(t).dir;
    const coordinator = describePostgres({ ...server.options, schema: newSchema() });
    const stores: Store[] = [];
    atEnd(t, () => Promise.all(stores.map((store) => store.close())));
    while (stores.length < 3) stores.push(await open({ wal: false, diskless: { interval: 1 }, objects, coordinator }));
    const values = Array.from('abcdefgh');
    await (await stores[0]!.stream('in')).appendMany(values);
    const copy = async (store: Store): Promise<number> => {
      const [input, output] = [await store.stream('in'), await store.stream('out')];
      let copied = 0;
      for (let next = 0; next < values.length; next = ((await input.queryOffset('copier')) ?? -1) + 1) {
        const batch = store.batch().append(output, [values[next]!], { expectedOffset: next });
        try {
          await batch.storeOffset(input, 'copier', next).commit();
          copied += 1;
        } catch (error) {
          assert.ok(isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT'), String(error));
        }
      }
      return copied;
    };
    const copied = (await Promise.all(stores.map(copy))).reduce((sum, count) => sum + count);
    const output = await collect((await stores[1]!.stream('out')).read());
    assert.deepEqual([copied, output.map(({ value }) => String(value))], [values.length, values]);
    assert.deepEqual((await stores[2]!.verify()).problems, []);
  });
});
