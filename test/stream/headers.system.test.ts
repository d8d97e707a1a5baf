/** Headers as callers hand them in and get them back. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { finished } from 'node:stream/promises';
import { attachProducer, type HeaderInput, type Store, type Stream } from '../../src/index.ts';
import { checkContent, type Content, contentOf, mixedRecords, userBytesOf } from '../support/headers.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { useThreads } from '../support/single-thread.ts';
import { coded, collect, openStore, SMALL_WAL, StoreFolder } from '../support/test-store.ts';

type Append = (stream: Stream, records: readonly Content[], store: Store) => Promise<unknown>;

const optionsOf = ({ key, headers }: Content): Omit<Content, 'value'> => ({ key, headers });
const published = (records: readonly Content[]): (Content & { publishingId: number })[] =>
  records.map((record, publishingId) => ({ ...record, publishingId }));

/** Each has read all records by the time that it returns. */
const WAYS: Readonly<Record<string, Append>> = {
  append: (stream, records) => Promise.all(records.map((each) => stream.append(each.value, optionsOf(each)))),
  'a conditional append': (stream, records) =>
    Promise.all(records.map((each, index) => stream.append(each.value, { ...optionsOf(each), expectedOffset: index }))),
  appendMany: (stream, records) => stream.appendMany(records),
  'a publisher': (stream, records) =>
    Promise.all(records.map((each, id) => stream.publisher('p').append(id, each.value, optionsOf(each)))),
  "a publisher's appendMany": (stream, records) => stream.publisher('p').appendMany(published(records)),
  writable: (stream, records) => {
    const writable = stream.writable();
    for (const record of records) writable.write(record);
    return finished(writable.end());
  },
  batches: (stream, records, store) =>
    Promise.all(records.map((record) => store.batch().append(stream, [record]).commit())),
};

suite('headers', () => {
  for (const [name, append] of Object.entries(WAYS)) {
    test(`go in by ${name}, also on a full ring, and are copied at once`, async (t) => {
      const store = await openStore(t);
      const stream = await store.stream('s');
      const records = mixedRecords(60, 6_000);
      const appended = append(stream, records, store);
      for (const { headers } of records) for (const [, value] of headers) value?.fill(0);
      await appended;
      await checkContent(stream, mixedRecords(60, 6_000));
      await store.flush();
      assert.equal(store.stats().appends.userBytes, userBytesOf(records));
      assert.deepEqual((await store.verify()).problems, []);
    });
  }

  test('go in through a producer', async (t) => {
    useThreads(t);
    const store = await openStore(t);
    const records = mixedRecords(12);
    await using producer = await attachProducer(await store.producer());
    const held = await producer.stream('s');
    await Promise.all(records.map((record) => held.append(record.value, optionsOf(record))));
    await held.appendMany(records);
    await held.publisher('p').appendMany(published(records));
    await held.release();
    await checkContent(await store.stream('s'), [...records, ...records, ...records]);
  });

  test('reach a follower in another process of a diskless store', async (t) => {
    const { options } = await sharedStores();
    const folder = new StoreFolder(t);
    const sharing = { ...options, objects: join(folder.parent, 'objects') };
    const [here, there] = [
      await folder.open(sharing),
      await folder.open({ ...sharing, dir: join(folder.parent, 'b') }),
    ];
    const records = mixedRecords(12);
    const followed = collect((await there.stream('s')).read({ follow: true, limit: records.length }));
    await (await here.stream('s')).appendMany(records);
    assert.deepEqual((await followed).map(contentOf), records);
    await checkContent(await there.stream('s'), records);
  });

  test("stay with a publisher's retry that waits for a lower id", async (t) => {
    const stream = await (await openStore(t, { wal: { ...SMALL_WAL, maxQueuedBytes: 0 } })).stream('s');
    const publisher = stream.publisher('p');
    const send = (id: number): Promise<unknown> => {
      const bytes = Buffer.alloc(40_000, id);
      const answer = publisher.append(id, 'v', { headers: [['id', bytes]] });
      bytes.fill(0xff);
      return answer;
    };
    await publisher.lastPublishingId();
    const first = await Promise.allSettled([0, 1, 2, 3, 4].map(send));
    assert.deepEqual(
      first.map(({ status }) => status === 'rejected'),
      [false, false, false, true, true],
    );
    await stream.info();
    await Promise.all([4, 3].map(send));
    assert.deepEqual(
      (await collect(stream.read())).map(({ headers }) => headers),
      [0, 1, 2, 3, 4].map((id) => [['id', Buffer.alloc(40_000, id)]]),
    );
  });

  test('are text in json(), and a record that was read is appended as it is', async (t) => {
    const store = await openStore(t);
    const [stream, copy] = [await store.stream('s'), await store.stream('copy')];
    const json = stream.json<number>();
    const headers: HeaderInput[] = [
      ['a', 'ä'],
      ['b', null],
      ['c', ''],
    ];
    await json.append(1, { headers });
    await json.appendMany([{ value: 2, key: Buffer.from('k'), headers }, { value: 3 }]);
    await store
      .batch()
      .append(json, [{ value: 4, headers }])
      .commit();
    assert.deepEqual(
      (await collect(json.read())).map((record) => record.headers),
      [headers, headers, [], headers],
    );
    assert.deepEqual((await json.get(1))?.headers, headers);
    const records = await collect(stream.read());
    await copy.appendMany(records);
    assert.deepEqual(await collect(copy.read()), records);
  });

  test('are one frozen array where there are none, and copies from get', async (t) => {
    const store = await openStore(t);
    const stream = await store.stream('s');
    await stream.appendMany(['a', { value: 'b', headers: [] }, { value: 'c', key: 'k', headers: null }]);
    await stream.append('d', { headers: [['h', 'kept']] });
    await store.flush();
    const none = (await stream.get(0))?.headers;
    assert.ok(Object.isFrozen(none));
    for (const { headers } of await collect(stream.read({ limit: 3 }))) assert.equal(headers, none);
    // Often enough for the chunk to be cached.
    for (let round = 0; round < 5; round += 1) {
      const value = (await stream.get(3))?.headers[0]?.[1];
      assert.equal(String(value), 'kept');
      value?.fill(0);
    }
  });

  test('are read once, by getters that may reuse a buffer and append', async (t) => {
    const stream = await (await openStore(t)).stream('s');
    const shared = Buffer.alloc(1);
    const header = (name: string): HeaderInput =>
      Object.defineProperty([name, null], 1, {
        get: () => {
          void stream.append('inner', { headers: [['inner', name]] });
          return shared.fill(name);
        },
      });
    await stream.append('outer', { headers: [header('a'), header('b')] });
    assert.deepEqual(
      (await collect(stream.read())).map(({ headers }) => headers.join(' ')),
      ['inner,a', 'inner,b', 'a,a b,b'],
    );
  });
});

suite('the limits of headers', () => {
  const many = (count: number): HeaderInput[] => Array.from({ length: count }, () => ['h', null]);

  test('can be reached, beside the largest key', async (t) => {
    const store = await openStore(t, { wal: { ...SMALL_WAL, slotBytes: 256 * 1024 } });
    const stream = await store.stream('s');
    const key = Buffer.alloc(65_536, 1);
    const full = Array.from({ length: 1_024 }, (): [string, Buffer] => ['n', Buffer.alloc(63, 2)]);
    const records: Content[] = [
      { key, value: null, headers: full },
      { key: null, value: null, headers: [['n', Buffer.alloc(65_535, 0xff)]] },
      {
        key,
        value: null,
        headers: [
          ['n'.repeat(255), null],
          ['ä'.repeat(127), Buffer.from('v')],
        ],
      },
    ];
    await stream.appendMany(records);
    await checkContent(stream, records);
  });

  test('leave room for the largest record in the smallest slot', async (t) => {
    const stream = await (await openStore(t)).stream('s');
    const maxRecordBytes = SMALL_WAL.slotBytes - 8 * 1024;
    const value = 'v'.repeat(4_000);
    const options = { key: Buffer.alloc(maxRecordBytes - 1_024 - value.length), headers: many(1_024) };
    assert.equal(await stream.append(value, options), 0);
    assert.equal((await stream.publisher('p'.repeat(255)).append(0, value, options)).offset, 1);
    assert.equal(await stream.append(value, { key: Buffer.alloc(maxRecordBytes - value.length) }), 2);
    const details = { bytes: maxRecordBytes + 1, maxRecordBytes };
    const refusal = { code: 'ERR_MILLRACE_RECORD_TOO_LARGE', details };
    await assert.rejects(stream.append(`${value}v`, options), refusal);
    await assert.rejects(stream.appendMany([{ value: `${value}v`, ...options }]), refusal);
    assert.equal((await stream.info()).userBytes, 3 * maxRecordBytes);
  });

  test('are refused with a code on every way in, and nothing is stored', async (t) => {
    const store = await openStore(t, { wal: { ...SMALL_WAL, slotBytes: 256 * 1024 } });
    const detached = new Uint8Array(8);
    structuredClone(detached, { transfer: [detached.buffer] });
    const tooLarge = (mention: string): unknown => coded('ERR_MILLRACE_RECORD_TOO_LARGE', mention);
    const invalid = (mention: string): unknown => coded('ERR_MILLRACE_INVALID_ARGUMENT', mention);
    const cases = [
      [{ headers: many(1_025) }, tooLarge('limit of 1024')],
      [{ headers: [['ä'.repeat(128), null]] }, tooLarge('limit of 255')],
      [
        {
          headers: [
            ['n', Buffer.alloc(65_535)],
            ['n', null],
          ],
        },
        tooLarge('limit of 65536'),
      ],
      [{ key: Buffer.alloc(65_537), headers: many(1) }, tooLarge('key of 65537')],
      [{ headers: new Map([['trace', 'id']]) }, invalid('array of [name, value] pairs')],
      [{ headers: ['ab'] }, invalid('header 0')],
      [{ headers: [['a', 'b'], ['c']] }, invalid('header 1')],
      [{ headers: [['', 'b']] }, invalid('name of header 0')],
      [{ headers: [[1, 'b']] }, invalid('name of header 0')],
      [{ headers: [['\ud800', 'b']] }, invalid('surrogates')],
      [{ headers: [['a', 1]] }, invalid('value of header 0')],
      [{ headers: [['a', undefined]] }, invalid('value of header 0')],
      [{ headers: [['a', detached]] }, invalid('detached')],
    ] as unknown as [Content, (error: unknown) => true][];
    for (const [index, append] of Object.values(WAYS).entries()) {
      const stream = await store.stream(`s${index}`);
      for (const [record, refusal] of cases) {
        await assert.rejects(append(stream, [{ ...record, value: null }], store), refusal);
      }
      assert.equal((await stream.info()).nextOffset, 0);
    }
  });
});
