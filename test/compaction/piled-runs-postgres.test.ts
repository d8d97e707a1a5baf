import assert from 'node:assert/strict';
import { test } from 'node:test';
import { COORDINATOR_TIMES_DEFAULT } from '../../src/coordinator/coordinator.ts';
import { Machine } from '../deletion/machine.ts';
import { atEnd } from '../support/at-end.ts';
import { openForContract } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { texts } from '../support/test-store.ts';

const STREAMS = 12;
const LIMITS = { stepRuns: 40, storeRuns: 10, streamInputs: 16 };
const VALUES = Array.from({ length: 20 }, (_, index) => `${index}`);

test('on PostgreSQL, piled-up runs come down to the bound in steps', async (t) => {
  const postgres = findPostgres();
  if ('missing' in postgres) {
    t.skip(postgres.missing);
    return;
  }
  const server = await PostgresServer.start(postgres.bin);
  atEnd(t, () => server.stop());
  const machine: Machine = new Machine(() => Promise.resolve(coordinator));
  const { coordinator } = await openForContract(server, machine.time, COORDINATOR_TIMES_DEFAULT);
  atEnd(t, () => {
    machine.kill();
    return coordinator.close();
  });
  const options = { wal: false, diskless: { slots: 2, slotBytes: 64 * 1024 } } as const;
  let store = await machine.open({ ...options, compaction: false });
  const openStreams = () =>
    machine.finish(Promise.all(Array.from({ length: STREAMS }, (_, index) => store.stream(`s${index}`))));
  const streams = await openStreams();
  for (const value of VALUES) await machine.finish(Promise.all(streams.map((stream) => stream.append(value))));
  await machine.finish(store.close());
  assert.equal((await coordinator.stats()).runs, STREAMS * VALUES.length);

  store = await machine.open(options, LIMITS);
  await machine.pass(10_000);
  const { runs } = await coordinator.stats();
  assert.ok(runs <= LIMITS.storeRuns + 6 * STREAMS, `${runs} runs`);
  for (const stream of await openStreams()) assert.deepEqual(await machine.finish(texts(stream.read())), VALUES);
  assert.deepEqual(await coordinator.verify(), []);
  await machine.finish(store.close());
});
