/** Single appends with keys and headers of text, which are encoded together. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { AppendOptions, RecordValue, Stream } from '../../src/index.ts';
import { appendKey } from '../../src/record/record-snapshot.ts';
import { isTextKey } from '../../src/record/text-key.ts';
import { SteppedWal } from '../support/stepped-wal.ts';
import { coded, collect, flushesSettled, openStore, StoreFolder } from '../support/test-store.ts';

before(loadChecksum);

type Given = AppendOptions & { value: RecordValue };

const bytesOf = (content: RecordValue | undefined) =>
  content === null || content === undefined ? null : Buffer.from(content);
const partsOf = ({ value, key, headers }: Given) => [value, key, ...(headers ?? []).flat()].map(bytesOf);
const appendEach = (stream: Stream, records: Given[]) =>
  Promise.all(records.map(({ value, ...options }) => stream.append(value, options)));

async function assertHolds(stream: Stream, records: Given[]): Promise<void> {
  const read = await collect(stream.read());
  assert.deepEqual(read.map(partsOf), records.map(partsOf));
  for (const [index, { timestamp }] of records.entries()) {
    if (timestamp !== undefined) assert.equal(read[index]!.timestamp, timestamp);
  }
  const userBytes = records.flatMap(partsOf).reduce((sum, part) => sum + (part?.length ?? 0), 0);
  assert.equal((await stream.info()).userBytes, userBytes);
}

test('records of any text are read as they were given, also after a kill', async (t) => {
  const rarely = <T>(usual: fc.Arbitrary<T>, ...rare: T[]) =>
    fc.oneof({ weight: 40, arbitrary: usual }, fc.constantFrom(...rare));
  const long = [40, 41, 85, 86, 127, 128, 255].map((length) => 'x'.repeat(length));
  const text = rarely<RecordValue>(
    fc.string({ unit: 'binary-ascii' }),
    ...long,
    'y'.repeat(513),
    'é',
    'ab\u0100d',
    null,
    Buffer.from([0xff]),
  );
  const name = rarely(fc.constantFrom('type', 'id'), ...long, '€'.repeat(85));
  const many = [32, 33].map((count) =>
    Array.from({ length: count }, (_, index): [string, RecordValue] => [`h${index}`, 'v']),
  );
  const headers = rarely(fc.array(fc.tuple(name, text), { maxLength: 3 }), ...many);
  const record = fc.record(
    {
      value: text,
      key: text,
      headers,
      timestamp: rarely(
        fc.nat(9).map((age) => Date.now() - age),
        4e12,
      ),
    },
    { requiredKeys: ['value'] },
  );
  const property = fc.property(fc.array(record, { maxLength: 300, size: 'max' }), async (records) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    assert.deepEqual(await appendEach(await store.stream('s'), records), [...records.keys()]);
    await flushesSettled(store);
    const killed = await folder.openKilled();
    await assertHolds(await killed.stream('s'), records);
    await Promise.all([store.close(), killed.close()]);
  });
  await fc.assert(property, { numRuns: 8 });
});

test('the ring holds the same bytes as for buffers, wherever the text is not ASCII', async () => {
  const ringOf = async (parts: string[], asGiven: (text: string) => RecordValue) => {
    const wal = await SteppedWal.open();
    const stream = wal.stream(1);
    const [key = null, value = null, header] = parts.map(asGiven);
    void wal.lane.append(stream, 'opens the frame', null, undefined);
    void wal.lane.append(stream, 'extends it', null, undefined);
    const field = appendKey(stream, value, header === undefined ? { key } : { key, headers: [['n', header]] });
    assert.equal(isTextKey(field), typeof key === 'string');
    void wal.lane.append(stream, value, field, undefined);
    await wal.write();
    return Buffer.from(wal.lane.producer.bytes.slice(0, 16_384));
  };
  // The halves of a surrogate pair must not unite across two fields.
  const texts = ['', 'abc', 'é', '€€', '\ud83c', '\udf3e'];
  for (const key of texts) {
    for (const value of texts) {
      for (const parts of [
        [key.toWellFormed(), value],
        ['k', value, key],
      ]) {
        assert.ok((await ringOf(parts, String)).equals(await ringOf(parts, bytesOf)), JSON.stringify(parts));
      }
    }
  }
});

test('text records go on across frames, slots and a full ring', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const records = Array.from({ length: 4_000 }, (_, index): Given => ({
    value: (index > 2_000 ? '€' : 'v').repeat(index % 300),
    key: `key-${index}`,
    headers: [['id', String(index)]],
  }));
  await appendEach(stream, records);
  await assertHolds(stream, records);
});

test('a group after unwritten text records is not spread over two slots', async () => {
  const wal = await SteppedWal.open({ geometry: { slots: 2, slotBytes: 65_536 } });
  const stream = wal.stream(1);
  const value = 'v'.repeat(400);
  for (let index = 0; index < 30; index += 1) {
    void wal.lane.append(stream, value, appendKey(stream, value, { key: 'k' }), undefined);
  }
  void wal.lane.appendMany(stream, new Array<Buffer>(11).fill(Buffer.alloc(5_000)));
  assert.ok(wal.lane.producer.slotUsedBytes > 55_000);
  await wal.write();
});

test('a bad record among text records is refused alone', async (t) => {
  const stream = await (await openStore(t, { maxRecordBytes: 1_024 })).stream('s');
  const good = { value: 'v', key: 'k' };
  const [invalid, tooLarge] = [coded('ERR_MILLRACE_INVALID_ARGUMENT'), coded('ERR_MILLRACE_RECORD_TOO_LARGE')];
  await Promise.all([
    appendEach(stream, [good, good]),
    assert.rejects(stream.append('€'.repeat(400), { key: 'k' }), tooLarge),
    assert.rejects(stream.append('v', { headers: [['€'.repeat(86), 'v']] }), tooLarge),
    assert.rejects(stream.append('v', { headers: [['\ud800', 'v']] }), invalid),
    assert.rejects(stream.append('v', { headers: [['', 'v']] }), invalid),
    assert.rejects(stream.append('v', { key: 'k', timestamp: Date.now() + 0.5 }), invalid),
    appendEach(stream, [good]),
  ]);
  await assertHolds(stream, [good, good, good]);
});

test('each header is read once, although its getter appends and a later one is a buffer', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const inner: Given = { value: 'inner', headers: [['other', 'x']] };
  const headers: [string, RecordValue][] = [
    ['a', '1'],
    ['b', Buffer.from('2')],
    ['c', '3'],
  ];
  const appended = [appendEach(stream, [inner])];
  const computed = headers.map(([name, value]) => {
    const get = () => (appended.push(appendEach(stream, [inner])), value);
    return Object.defineProperty<[string, RecordValue]>([name, null], 1, { get });
  });
  await Promise.all([stream.append('outer', { headers: computed }), ...appended]);
  await assertHolds(stream, [inner, inner, inner, inner, { value: 'outer', headers }]);
});

test('key fields stay whole when they outgrow a page', async (t) => {
  const stream = await (await openStore(t, { wal: { slotBytes: 1_048_576 } })).stream('s');
  const records = [3, 700, 5, 1_024, 1].map((count): Given => ({
    value: null,
    key: 'é'.repeat(count * 32),
    headers: Array.from({ length: count }, (_, index) => [`n${index}`, 'v'.repeat(index % 60)]),
  }));
  await stream.publisher('p').appendMany(records.map((record, publishingId) => ({ ...record, publishingId })));
  await assertHolds(stream, records);
});

test('bytes with a key of text are stored as given, whatever their sizes, alignment and neighbours', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const memory = Buffer.alloc(2_000).map((_, index) => (index % 64 < 32 ? 0xff : index));
  const keys = ['', 'k', 'device-1', 'é', 'abc\u0100', 'x'.repeat(300)];
  const records = Array.from({ length: 3_000 }, (_, index): Given => ({
    value:
      index % 50 === 0 ? 'text' : index % 51 === 0 ? null : memory.subarray(index % 9, (index % 9) + (index % 301)),
    key: keys[index % keys.length]!,
  }));
  await appendEach(stream, records);
  await assertHolds(stream, records);
});

test('bad bytes or a bad key of text are refused alone, also where they would extend a frame', async (t) => {
  const stream = await (await openStore(t, { maxRecordBytes: 1_024 })).stream('s');
  const good = { value: Buffer.from('v'), key: 'k' };
  const detached = new Uint8Array(100);
  detached.buffer.transfer();
  await Promise.all([
    appendEach(stream, [good, good]),
    assert.rejects(stream.append(Buffer.alloc(1_024), { key: 'k' }), coded('ERR_MILLRACE_RECORD_TOO_LARGE')),
    assert.rejects(stream.append(good.value, { key: '\ud800' }), coded('ERR_MILLRACE_INVALID_ARGUMENT')),
    assert.rejects(stream.append(detached, { key: 'k' }), coded('ERR_MILLRACE_INVALID_ARGUMENT')),
    assert.rejects(stream.append(7 as never, { key: 'k' }), coded('ERR_MILLRACE_INVALID_ARGUMENT')),
    appendEach(stream, [good]),
  ]);
  await assertHolds(stream, [good, good, good]);
});
