/** Searches of a store that processes share through PostgreSQL. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import pg from 'pg';
import { open, type OpenOptions, type Store } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { atEnd } from '../support/at-end.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { countRoundTrips } from '../support/round-trips.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { byPosition, fill, placeOf, placesOf, T0 } from './searches.ts';

const programs = findPostgres();
const trips = countRoundTrips(pg);
const skip = 'missing' in programs && programs.missing;

test('a search takes few round trips, and survives the removals and merges of another process', { skip }, async (t) => {
  assert.ok('bin' in programs);
  const server = await PostgresServer.start(programs.bin);
  atEnd(t, () => server.stop());
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  const join = async (options: Partial<OpenOptions>): Promise<Store> => {
    const store = await open({
      wal: false,
      objects: directory.path,
      coordinator: postgres(server.options),
      ...options,
    });
    atEnd(t, () => store.close());
    return store;
  };
  const writer = await join({ compaction: { deleteGrace: 0 } });
  writer.pauseCompaction();
  const all = [];
  for (const time of [20, 0, 10])
    all.push(...(await fill(writer, 300, 2, (stream) => ({ timestamp: T0 + time + (stream % 7), value: 'x' }))));
  all.sort(byPosition);
  const reader = await join({ readOnly: true, cacheBytes: 0 });

  // Both stores poll in the background, so the search's own calls of the coordinator are counted.
  const { coordinator } = (await reader.stream('s0')).readParts().context;
  const calls = (['streams', 'findManyRuns', 'findRuns'] as const).map((name) => t.mock.method(coordinator, name).mock);
  const before = trips.count;
  assert.deepEqual(await placesOf(reader.search()), all.map(placeOf));
  t.diagnostic(`${trips.count - before} round trips, with those of polls`);
  const requests = calls.reduce((sum, mock) => sum + mock.callCount(), 0);
  assert.ok(requests <= 20, `${requests} requests`);

  const search = reader.search({ reverse: true });
  const found = [placeOf((await search.next()).value!)];
  await writer.deleteStream('s1');
  await (await writer.stream('s2')).trim(6);
  await writer.compact({ force: true });
  found.push(...(await placesOf(search)));
  const remain = (place: string): boolean => !/^s[12]:/.test(place);
  assert.deepEqual(found.filter(remain), all.map(placeOf).filter(remain).reverse());
});
