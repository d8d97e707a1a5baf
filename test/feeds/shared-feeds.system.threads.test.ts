/** Feeds of a store that processes share through PostgreSQL. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { after, before, describe, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { TimeSeeker } from '../../src/feeds/reading/time-seeker.ts';
import { type Feed, type FeedReadOptions, open, type OpenOptions, type Store } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import type { FeedWriterTask } from '../support/shared-feed-writer.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { SAME_WORKERS } from '../support/child-options.ts';

const programs = findPostgres();
const WRITER = fileURLToPath(new URL('../support/shared-feed-writer.ts', import.meta.url));
const GOLDEN = new URL('../golden/schema-5.sql', import.meta.url);

type Row = [position: number, stream: string, offset: number, value: string];

let server: PostgresServer;

function placeOf(t: TestContext, schema: string) {
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  const [objects, database] = [directory.path, { ...server.options, schema }];
  const join = async (options: Partial<OpenOptions> = {}): Promise<Store> => {
    const store = await open({ wal: false, compaction: false, objects, coordinator: postgres(database), ...options });
    atEnd(t, () => store.close());
    return store;
  };
  return { objects, database, join };
}

/** Up to the value `end`, if there is one. */
async function rowsOf(feed: Feed, options?: FeedReadOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const { position, stream, offset, value } of feed.read(options)) {
    rows.push([position, stream, offset, String(value)]);
    if (String(value) === 'end') break;
  }
  return rows;
}

function startWriter(t: TestContext, task: FeedWriterTask) {
  const child = spawn(process.execPath, [...SAME_WORKERS, WRITER, JSON.stringify(task)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const closed = once(child, 'close');
  const acknowledged: string[] = [];
  createInterface(child.stdout).on('line', (line) => acknowledged.push(line));
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL');
    assert.deepEqual(await closed, [null, 'SIGKILL']);
  };
  atEnd(t, kill);
  const progress = (): Promise<void> => {
    const wanted = acknowledged.length + 8;
    // It is still writing during the test's next step.
    child.stdin.write(`${wanted / 4 + 8}\n`);
    return until('more appends', async () => (assert.equal(child.exitCode, null), acknowledged.length >= wanted));
  };
  return { acknowledged, kill, progress };
}

describe('feeds of a shared store', { skip: 'missing' in programs && programs.missing }, () => {
  before(async () => {
    if ('bin' in programs) server = await PostgresServer.start(programs.bin);
  });
  after(() => server.stop());

  test('followers get each record once and in order, through a declaration, kills, moves and merges', async (t) => {
    const { join, ...place } = placeOf(t, newSchema());
    const [store, reader] = [await join(), await join({ readOnly: true })];
    const start = (number: number) => startWriter(t, { ...place, name: `w${number}`, inline: number % 2 === 0 });
    const writers = [0, 1, 2].map(start);
    const progress = () => Promise.all(writers.slice(-3).map((writer) => writer.progress()));
    await progress();
    // One may have finished its rounds while another was starting.
    await progress();
    const feed = await store.feed('f', { prefix: 'in-' });
    const declared = (await feed.info()).nextPosition;
    const followed = Promise.all([feed, await reader.feed('f')].map((each) => rowsOf(each, { follow: true })));
    for (let killed = 0; killed < 2; killed += 1) {
      await progress();
      await writers[killed]!.progress();
      await writers[killed]!.kill();
      writers.push(start(writers.length));
      await store.compact();
    }
    await progress();
    for (const writer of writers) await writer.kill();
    // The server may still be carrying out a dead writer's commit, which holds its streams.
    const streams = await Promise.all((await store.streams({ prefix: 'in-' })).map(({ name }) => store.stream(name)));
    await Promise.all(streams.map((stream) => stream.append(`${stream.name} 0`)));
    await streams[0]!.append('end');
    const seen = await followed;
    await store.compact({ force: true });
    assert.deepEqual(await server.query(`TABLE ${place.database.schema}.feed_pages`), []);

    const rows = await rowsOf(await (await join({ readOnly: true })).feed('f'));
    assert.deepEqual(seen, [rows, rows]);
    assert.deepEqual(
      rows.map(([position]) => position),
      [...rows.keys()],
    );
    for (const stream of streams) {
      const records = [];
      for await (const { offset, value } of stream.read()) records.push([offset, String(value)]);
      assert.deepEqual(
        rows.filter((row) => row[1] === stream.name).map((row) => row.slice(2)),
        records,
      );
    }
    const values = new Set(rows.map((row) => row[3]));
    assert.deepEqual([values.size, values.has('refused')], [rows.length, false]);
    for (const [number, { acknowledged }] of writers.entries()) {
      for (const value of acknowledged) assert.ok(values.has(value), value);
      const own = [...values].slice(declared).filter((value) => value.startsWith(`w${number} `));
      const rounds = own.map((value) => Number(value.split(' ')[1]));
      assert.deepEqual(
        rounds,
        [...rounds].sort((left, right) => left - right),
      );
    }
    assert.deepEqual((await store.verify()).problems, []);
  });

  test('a read-only store seeks to a time, also past a record that is out of order', async (t) => {
    const { join } = placeOf(t, newSchema());
    const writer = await join({ compaction: {} });
    await writer.feed('f', { prefix: '' });
    for (let round = 0; round < 6; round += 1) {
      const record = (_: unknown, at: number) => ({ value: '', timestamp: round === 2 && at === 7 ? 5 : round });
      await (await writer.stream(`s${round % 2}`)).appendMany(Array.from({ length: 10_000 }, record));
    }
    // This moves the journal into the index.
    await writer.compact();
    const feed = await (await join({ readOnly: true })).feed('f');
    const { mock } = t.mock.method(TimeSeeker.prototype, 'seek');
    const found = (await rowsOf(feed, { since: 5, limit: 2 })).map(([position]) => position);
    assert.deepEqual(found, [20_007, 50_000]);
    assert.deepEqual(await Promise.all(mock.calls.map(({ result }) => result!)), found);
  });

  test('the golden schema of version 5 opens whole and takes appends', async (t) => {
    await server.script(readFileSync(GOLDEN, 'utf8'));
    const store = await placeOf(t, 'golden').join({ takeOver: true });
    assert.deepEqual([await store.feeds(), (await store.verify()).problems], [[{ name: 'f', prefix: 'in-' }], []]);
    const feed = await store.feed('f');
    assert.equal(await feed.queryOffset('c'), 1);
    await store
      .batch()
      .append(await store.stream('in-2'), ['d'])
      .storeOffset(feed, 'c', 2)
      .commit();
    const rows = [
      [0, 'in-1', 0, 'a'],
      [1, 'in-2', 0, 'b'],
      [2, 'in-1', 1, 'c'],
      [3, 'in-2', 1, 'd'],
    ];
    assert.deepEqual(await rowsOf(feed), rows);
    await store.compact();
    assert.deepEqual([await rowsOf(feed), await feed.offsets()], [rows, [{ reference: 'c', offset: 2, lag: 1 }]]);
  });
});
