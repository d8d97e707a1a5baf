/** Every process of a shared store knows of the ids that a conflict has refused in one of them. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { MISSING_RANGES_MAX, OffsetStamps, REFUSED_RANGES_MAX } from '../../../src/backends/postgres/offset-stamps.ts';
import type { Stream } from '../../../src/index.ts';
import { postgres as coordinatorOf } from '../../../src/postgres.ts';
import { serve } from '../../../src/products/server/server.ts';
import { atEnd } from '../../support/at-end.ts';
import { newSchema } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { coded, StoreFolder, texts } from '../../support/test-store.ts';
import { stagedOf } from '../../support/staged-records.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres ? postgres.missing : false;
const CONFLICT = coded('ERR_MILLRACE_CONFLICT');
const REFUSED = 'WHERE ascii(reference) = 2';
const notStored = (id: number) => coded('ERR_MILLRACE_INVALID_ARGUMENT', `id ${id} `, 'not stored');

function send(stream: Stream, ...ids: number[]) {
  return stream.publisher('p').appendMany(ids.map((id) => ({ publishingId: id, value: `p${id}` })));
}

describe('a resend through another process after a conflict', { skip }, () => {
  let server: PostgresServer;
  before(async () => {
    if (!('missing' in postgres)) server = await PostgresServer.start(postgres.bin);
  });
  after(() => server.stop());

  /** Both know the publisher's last id. */
  async function twoProcesses(t: TestContext) {
    const [folder, schema, admin] = [new StoreFolder(t), newSchema(), await server.connect()];
    atEnd(t, () => admin.end());
    const openOne = (migrate = false) => {
      const coordinator = coordinatorOf({ ...server.options, schema, migrate });
      const objects = folder.path('objects');
      return folder.open({ wal: false, diskless: { interval: 1 }, compaction: false, objects, coordinator });
    };
    const join = async () => (await openOne()).stream('s');
    const store = await openOne(true);
    const [one, other] = [await store.stream('s'), await join()];
    await send(other, 0);
    await one.publisher('p').lastPublishingId();
    return { store, openOne, one, other, join, admin, stamps: `${schema}.consumer_stamps` };
  }

  test('is refused if its id was overtaken, and a duplicate if it is stored', async (t) => {
    const { one, other, join } = await twoProcesses(t);
    await send(other, 1, 3);
    await assert.rejects(send(one, 1, 2, 3, 4, 5), CONFLICT);
    await send(other, 4, 6);
    for (const stream of [other, await join()]) {
      await Promise.all([
        ...[2, 5, 2].map((id) => assert.rejects(send(stream, id), notStored(id))),
        ...[0, 1, 3, 4, 6, 4].map(async (id) => assert.equal((await send(stream, id))[0]?.duplicate, true)),
      ]);
    }
    await assert.rejects(send(other, 4, 5, 6, 7), {
      message: /^id 5 .* not stored.* from 7 on, are stored$/,
      details: { reference: 'p', skippedPublishingId: 5, storedRecords: 1 },
    });
    assert.deepEqual(await texts(one.read()), ['p0', 'p1', 'p3', 'p4', 'p6', 'p7']);
  });

  test('is refused if it was held back, and a loop of such calls extends one note', async (t) => {
    const { one, other, admin, stamps } = await twoProcesses(t);
    await send(other, 2);
    await assert.rejects(send(one, 1, 2, 3), CONFLICT);
    for (const id of [4, 5, 6, 7, 60, 98, 99]) await assert.rejects(send(one, id), CONFLICT);
    const { rows } = await admin.query(`SELECT cardinality(refused_ids) / 2 AS ranges FROM ${stamps} ${REFUSED}`);
    assert.deepEqual(rows, [{ ranges: 2 }]);
    await send(other, 50, 100);
    for (const id of [4, 99]) await assert.rejects(send(other, id), notStored(id));
    assert.ok((await send(other, 50, 100)).every(({ duplicate }) => duplicate));
  });

  test('is not compared if its id lies above those that were held back, which one write notes', async (t) => {
    const { one, other } = await twoProcesses(t);
    await send(other, 2);
    await assert.rejects(send(one, 1, 2, 3), CONFLICT);
    const { mock } = t.mock.method(OffsetStamps.prototype, 'noteRefused');
    await Promise.all(Array.from({ length: 100 }, (_, at) => assert.rejects(send(one, 4 + at), CONFLICT)));
    assert.equal(mock.callCount(), 1);
    await send(other, 104);
    await assert.rejects(send(other, 103), notStored(103));
    assert.equal((await other.publisher('p').append(104, 'the same, with a later time')).duplicate, true);
  });

  test('gets the same answers from each server, whose `kept` tells what is stored', async (t) => {
    const { openOne, one } = await twoProcesses(t);
    const start = async () => {
      const http = await serve(await openOne(), { host: '127.0.0.1', port: 0 });
      atEnd(t, () => http.close());
      return async (id: number, ...values: string[]) => {
        const response = await fetch(new URL('/v1/streams/s/records', http.url), {
          method: 'POST',
          headers: {
            'content-type': 'application/x-ndjson',
            'millrace-publisher': 'p',
            'millrace-publishing-id': `${id}`,
          },
          body: values.map((value) => `${JSON.stringify({ value })}\n`).join(''),
        });
        return { ...((await response.json()) as { duplicates?: number; kept?: unknown }), status: response.status };
      };
    };
    const [a, b] = [await start(), await start()];
    await a(1, 'A1');
    await b(2, 'B2');
    assert.equal((await a(2, 'A2', 'A3')).status, 409);
    assert.equal((await a(4, 'A4')).status, 409);
    await b(5, 'B5');
    assert.equal((await b(4, 'A4')).status, 400);
    for (const post of [a, b]) {
      assert.equal((await post(2, 'B2')).duplicates, 1);
      assert.equal((await post(2, 'A2')).status, 400);
    }
    const { status, kept } = await b(1, 'A1', 'A2', 'A3', 'A4', 'B5', 'B6');
    const ranges = [{ firstOffset: 4, records: 1 }];
    assert.deepEqual([status, kept], [400, { records: 1, duplicates: 0, ranges, nextPublishingId: 1 }]);
    assert.deepEqual(await texts(one.read()), ['p0', 'A1', 'B2', 'B5', 'B6']);
  });

  test('is judged by its key and value as they were at the call', async (t) => {
    const { one, other } = await twoProcesses(t);
    const [theirs, headers] = [other.publisher('p'), [['h', 'v'] as const]];
    const options = [{ key: 'k' }, { key: 'k', headers }, { headers }, { key: Buffer.from('k') }, {}];
    for (const [at, given] of options.entries()) await theirs.append(at + 1, 'a', given);
    await assert.rejects(send(one, 1, 2, 3, 4, 5), CONFLICT);
    for (const [at, given] of options.entries()) {
      const value = Buffer.from('a');
      const answer = theirs.append(at + 1, value, given);
      value.fill('b');
      assert.equal((await answer).duplicate, true);
      await assert.rejects(theirs.append(at + 1, value, given), notStored(at + 1));
      await assert.rejects(theirs.append(at + 1, 'a', { ...given, key: 'x' }), notStored(at + 1));
    }
    assert.equal((await theirs.appendStagedFrom(5, stagedOf(['a']))).duplicates, 1);
    await assert.rejects(theirs.appendStagedFrom(5, stagedOf(['p5'])), notStored(5));
  });

  test('waits for an append in flight that stores or passes its id', async (t) => {
    const { one, other } = await twoProcesses(t);
    await send(other, 2);
    await assert.rejects(send(one, 1, 2, 3, 4), CONFLICT);
    const [, [again]] = await Promise.all([
      send(other, 3, 5),
      send(other, 3),
      assert.rejects(send(other, 4), notStored(4)),
    ]);
    assert.equal(again?.duplicate, true);
  });

  test('stays refused when the records go, within the latest ranges', async (t) => {
    const { one, other, join } = await twoProcesses(t);
    const third = await join();
    await third.publisher('p').lastPublishingId();
    const ids = Array.from({ length: MISSING_RANGES_MAX }, (_, at) => 2 * at + 1);
    await send(other, 1_000);
    await assert.rejects(send(one, ...ids), CONFLICT);
    await assert.rejects(send(third, 999), CONFLICT);
    await other.trim(2);
    for (const id of [3, 999]) await assert.rejects(send(other, id), notStored(id));
    assert.equal((await send(other, 1))[0]?.duplicate, true);
  });

  test('stays a duplicate for the sender that stored it, when the records go', async (t) => {
    const { one, other } = await twoProcesses(t);
    await send(other, 1, 2);
    await assert.rejects(one.publisher('p').append(1, 'another'), CONFLICT);
    await other.trim(3);
    assert.equal((await send(other, 1))[0]?.duplicate, true);
  });

  test('is a duplicate if the records were gone before the conflict', async (t) => {
    const { one, other } = await twoProcesses(t);
    await send(other, 2);
    await other.trim(2);
    await assert.rejects(send(one, 1), CONFLICT);
    assert.equal((await send(other, 1))[0]?.duplicate, true);
  });

  test('is refused after many conflicts, whose notes are bounded, expire and go with the stream', async (t) => {
    const { store, one, other, join, admin, stamps } = await twoProcesses(t);
    const notes = async (): Promise<unknown> =>
      (await admin.query(`SELECT cardinality(refused_ids) / 2 AS ranges FROM ${stamps} ${REFUSED}`)).rows;
    const ids = Array.from({ length: REFUSED_RANGES_MAX + 3 }, (_, at) => 2 * at + 1);
    for (const id of ids) {
      await one.publisher('p').lastPublishingId();
      await send(other, id + 1);
      await assert.rejects(send(one, id), CONFLICT);
    }
    assert.deepEqual(await notes(), [{ ranges: REFUSED_RANGES_MAX }]);
    await Promise.all(ids.map((id) => assert.rejects(send(other, id), notStored(id))));
    assert.ok((await send(other, ...ids.map((id) => id + 1))).every(({ duplicate }) => duplicate));
    await admin.query(`UPDATE ${stamps} SET called_at = called_at - 8 * 86400000::float8`);
    const late = await join();
    await late.publisher('q').lastPublishingId();
    await other.publisher('q').append(1, 'q1');
    await assert.rejects(late.publisher('q').append(0, 'q0'), CONFLICT);
    assert.deepEqual(await notes(), [{ ranges: 1 }]);
    await store.deleteStream('s');
    assert.deepEqual(await notes(), []);
  });
});
