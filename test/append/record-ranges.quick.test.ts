import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Stream, StreamRecord } from '../../src/index.ts';
import { StagedRecords } from '../../src/append/staged-records.ts';
import { RecordRanges } from '../../src/record/record-ranges.ts';
import { withRival } from '../support/rival-writers.ts';
import { coded, collect, flushesSettled, openStore, StoreFolder } from '../support/test-store.ts';

type Given = Pick<StreamRecord, 'key' | 'value' | 'headers' | 'timestamp'>;

/** Overwrites their memory as soon as `append` returns. */
function withStaged<T>(records: Given[], append: (staged: StagedRecords) => T): T {
  const bytes = Buffer.alloc(2_000_000).subarray(3);
  const [staged, record] = [new StagedRecords(), new RecordRanges(bytes)];
  let end = 0;
  const put = (part: Buffer | null): [number, number] => {
    const at = end;
    end += part?.copy(bytes, at) ?? 0;
    return [at, part?.length ?? -1];
  };
  for (const { key, value, headers, timestamp } of records) {
    record.set(...put(key), ...put(value));
    for (const [name, content] of headers) record.addHeader(...put(Buffer.from(name)), ...put(content));
    staged.addRanges(record, timestamp);
  }
  const appended = append(staged);
  staged.arena.tail.memory.bytes.fill(0xee);
  staged.release();
  return appended;
}

const fieldsOf = ({ key, value, headers, timestamp }: Given): Given => ({ key, value, headers, timestamp });
const stored = async (stream: Stream) => (await collect(stream.read())).map(fieldsOf);
const RECORDS = Array.from({ length: 400 }, (_, index): Given => ({
  key: Buffer.from(`k${index}`),
  value: Buffer.alloc(3_000, index),
  headers: [['h', null]],
  timestamp: 4e12 + index,
}));
const publish = (stream: Stream, from: number, to: number) =>
  withStaged(RECORDS.slice(from, to), (staged) => stream.publisher('p').appendStagedFrom(2 ** 40 + from, staged));

test('staged records are read as they were given', async (t) => {
  const store = await openStore(t);
  const bytes = fc.oneof(
    fc.constantFrom(null, Buffer.alloc(0)),
    fc.uint8Array({ maxLength: 400, size: 'max' }).map((array) => Buffer.from(array)),
  );
  const headers = fc.array(fc.tuple(fc.constantFrom('h', 'größe', 'n'.repeat(255)), bytes), { maxLength: 3 });
  const record = fc.record({
    key: bytes,
    value: bytes,
    headers,
    timestamp: fc.integer({ min: 4e12, max: 4e12 + 5e9 }),
  });
  let streams = 0;
  const property = fc.property(fc.array(record, { maxLength: 60, size: 'max' }), async (records) => {
    const [stream, plain] = [await store.stream(`s${streams++}`), await store.stream(`s${streams++}`)];
    await Promise.all([withStaged(records, (staged) => stream.appendOrThrow(staged)), plain.appendMany(records)]);
    assert.deepEqual(await stored(stream), records.map(fieldsOf));
    assert.equal((await stream.info()).userBytes, (await plain.info()).userBytes);
  });
  await fc.assert(property, { numRuns: 20 });
});

test('staged records are published once, through a full ring, resends and a kill', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open({ compaction: false });
  const stream = await store.stream('s');
  assert.deepEqual(await Promise.all([publish(stream, 0, 5), publish(stream, 2, 5), publish(stream, 3, 390)]), [
    { duplicates: 0, firstOffset: 0, splits: [], lastOffset: 4 },
    { duplicates: 3, firstOffset: undefined, splits: [], lastOffset: 4 },
    { duplicates: 2, firstOffset: 5, splits: [], lastOffset: 389 },
  ]);
  await flushesSettled(store);
  const killed = await (await folder.openKilled()).stream('s');
  assert.deepEqual(await publish(killed, 380, 400), { duplicates: 10, firstOffset: 390, splits: [], lastOffset: 399 });
  assert.deepEqual(await stored(killed), RECORDS);
});

test('staged records wait for a truncation with a copy', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.append('cut');
  await Promise.all([
    stream.truncate({ after: -1 }),
    withStaged(RECORDS.slice(0, 2), (staged) => stream.appendOrThrow(staged)),
    publish(stream, 2, 4),
  ]);
  assert.deepEqual(await stored(stream), RECORDS.slice(0, 4));
});

test('a shared store tells where staged records went between those of another writer', async (t) => {
  const stream = await (await openStore(t, await withRival(t, (rival) => rival.append('other')))).stream('s');
  const { firstOffset, splits, lastOffset } = await publish(stream, 0, 100);
  const read = await stored(stream);
  assert.ok(splits.length > 0);
  for (const { index, offset } of [{ index: 0, offset: firstOffset }, ...splits, { index: 99, offset: lastOffset }]) {
    assert.deepEqual(read[offset!], RECORDS[index]);
  }
});

test('staged records have the limits of others, and a refusal adds nothing', async (t) => {
  const [invalid, tooLarge] = [coded('ERR_MILLRACE_INVALID_ARGUMENT'), coded('ERR_MILLRACE_RECORD_TOO_LARGE')];
  const [staged, record] = [new StagedRecords(), new RecordRanges(Buffer.alloc(70_000, 'a').fill(0xff, 69_999))];
  for (const [at, bytes] of [
    [69_999, 2],
    [-1, 1],
    [0, -2],
    [0.5, 1],
  ] as const) {
    assert.throws(() => record.set(0, -1, at, bytes), invalid);
  }
  assert.throws(() => record.set(0, 65_537, 0, 1), tooLarge);
  assert.throws(() => staged.addRanges(record, 0.5), invalid);
  record.set(0, 1, 0, 1);
  for (const bytes of [-1, 0, 1]) assert.throws(() => record.addHeader(69_999, bytes, 0, 1), invalid);
  assert.throws(() => record.addHeader(0, 256, 0, 1), tooLarge);
  assert.throws(() => record.addHeader(0, 1, 0, 65_536), tooLarge);
  for (let count = 0; count < 1_024; count += 1) record.addHeader(0, 1, 0, -1);
  assert.throws(() => record.addHeader(0, 1, 0, -1), tooLarge);
  staged.addRanges(record, undefined);
  const stream = await (await openStore(t, { maxRecordBytes: 2_000 })).stream('s');
  const before = Date.now();
  await stream.appendOrThrow(staged);
  record.set(0, 1, 0, 2_000);
  staged.addRanges(record, undefined);
  assert.throws(() => stream.appendOrThrow(staged), tooLarge);
  await assert.rejects(stream.publisher('p').appendStagedFrom(Number.MAX_SAFE_INTEGER, staged), invalid);
  assert.deepEqual(
    (await stored(stream)).map(({ headers, timestamp }) => [headers.length, timestamp >= before]),
    [[1_024, true]],
  );
});
