/** The pages of a Parquet file, as an independent reader decodes them. */
import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { zstdDecompressSync } from 'node:zlib';
import * as fc from 'fast-check';
import { parquetMetadata, parquetReadObjects } from 'hyparquet';
import { switchTextKernel } from '../../../src/codec/text-memory.ts';
import { HEADERS_MAX } from '../../../src/limits/limits.ts';
import { DictionaryMaker } from '../../../src/products/cli/export/parquet-dictionary.ts';
import { parquetEncoder } from '../../../src/products/cli/export/parquet.ts';
import { shortOrLong } from '../../support/length.ts';
import { stagedOf } from '../../support/staged-records.ts';

interface Given {
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly timestamp: number;
  readonly headers: readonly (readonly [string, Buffer | null])[];
}
type Streams = Readonly<Record<string, readonly Given[]>>;

const times = (length: number, make: (index: number) => Partial<Given>): Given[] =>
  Array.from({ length }, (_, index) => ({
    key: null,
    value: Buffer.from('1'),
    timestamp: 0,
    headers: [],
    ...make(index),
  }));
const digest = (index: number) => Buffer.from(createHash('sha256').update(String(index)).digest('hex'));

async function fileOf(streams: Streams, offsetOf: (index: number) => number): Promise<ArrayBuffer> {
  const encoder = await parquetEncoder();
  const parts: Buffer[] = [];
  for (const [name, records] of Object.entries(streams)) {
    const batch = stagedOf(records).toBatch(records.map((_, index) => offsetOf(index)));
    for (const part of encoder.add(name, batch)) parts.push(Buffer.from(part));
  }
  return new Uint8Array(Buffer.concat([...parts, encoder.end()])).buffer;
}

/** Returns the file's row groups. */
async function assertReadsBack(streams: Streams, offsetOf = (index: number) => index) {
  const file = await fileOf(streams, offsetOf);
  const metadata = parquetMetadata(file);
  // Without its annotation, the reader leaves JSON as it was written.
  const schema = metadata.schema.map((each) =>
    each.converted_type === 'JSON'
      ? { name: each.name, type: each.type!, repetition_type: each.repetition_type! }
      : each,
  );
  const parsers = { timestampFromMilliseconds: (time: bigint) => time };
  const compressors = { ZSTD: (bytes: Uint8Array) => new Uint8Array(zstdDecompressSync(bytes)) };
  const rows = await parquetReadObjects({ file, metadata: { ...metadata, schema }, utf8: false, parsers, compressors });
  const split = (bytes: Buffer | null) =>
    bytes && isUtf8(bytes) ? [String(bytes), null] : [null, bytes && [...bytes]];
  const both = (text: unknown, bytes: unknown) => [text ?? null, bytes ? [...(bytes as Uint8Array)] : null];
  const found = rows.map(
    ({ stream, offset, time, timestamp, key, key_bytes, value, value_text, value_bytes, headers }) => [
      ...([stream, offset, time, timestamp] as unknown[]),
      both(key, key_bytes),
      both(value_text ?? (value ? String(Buffer.from(value as Uint8Array)) : null), value_bytes),
      (headers as Record<string, unknown>[]).map((each) => [each['name'], both(each['value'], each['value_bytes'])]),
    ],
  );
  const expected = Object.entries(streams).flatMap(([name, records]) =>
    records.map(({ key, value, timestamp, headers }, index) => [
      ...[name, BigInt(offsetOf(index)), Math.abs(timestamp) < 1e13 ? BigInt(timestamp) : null, BigInt(timestamp)],
      ...[split(key), split(value), headers.map(([header, content]) => [header, split(content)])],
    ]),
  );
  assert.equal(found.length, expected.length);
  found.forEach((row, index) => assert.deepEqual(row, expected[index]));
  return metadata.row_groups;
}

test('generated records read back, with the kernel and without it', async (t) => {
  t.after(() => switchTextKernel(true));
  const usual = ['', 'a', 'größe', '{"a":1}', ' [1]\n', 'x'.repeat(300)].map((text) => Buffer.from(text));
  const bytes = fc.uint8Array({ maxLength: 9 }).map((each) => Buffer.from(each));
  const content = fc.oneof(fc.constantFrom(null, ...usual), fc.constantFrom(...usual), bytes);
  const record = fc.record({
    key: content,
    value: content,
    timestamp: fc.oneof(fc.constantFrom(0, -1, 2 ** 52, -(2 ** 52)), fc.integer()),
    headers: fc.array(fc.tuple(fc.constantFrom('h', 'é'), content), { maxLength: 3 }),
  });
  const runs = fc.array(fc.tuple(record, fc.constantFrom(1, 1, 7, 8, 300)));
  const records = runs.map((all) => all.flatMap(([given, count]) => Array<Given>(count).fill(given)));
  const property = fc.property(records, records, fc.boolean(), async (one, other, hasKernel) => {
    switchTextKernel(hasKernel);
    await assertReadsBack({ one, other });
  });
  await fc.assert(property, { numRuns: shortOrLong(40, 2_000) });
});

test('a group ends at its limit of rows, headers or bytes, and leaves nothing to the next', async () => {
  const headers = Array<Given['headers'][number]>(HEADERS_MAX).fill(['h', Buffer.from('v')]);
  const last = times(3, () => ({ value: null }));
  for (const first of [
    times(131_072, (index) => ({ key: Buffer.from(`k${index % 7}`) })),
    times(256, () => ({ headers })),
    times(17, () => ({ value: Buffer.alloc(2 ** 20, 'x') })),
  ]) {
    const groups = await assertReadsBack({ first, last });
    assert.deepEqual(
      groups.map((group) => Number(group.num_rows)),
      [first.length, 3],
    );
  }
});

test('statistics bound the streams in the order of UTF-8, and the numbers', async () => {
  const records = times(3, (index) => ({ timestamp: [5, -7, 2 ** 52][index]! }));
  const [group] = await assertReadsBack({ '😀': records, '\uffee': records.slice(0, 1) });
  const found = group!.columns.map(({ meta_data }) => meta_data!.statistics).filter((each) => each !== undefined);
  assert.deepEqual(
    found.map((each) => [each.min_value, each.max_value, each.null_count]),
    [
      ['\uffee', '😀', 0n],
      [0n, 2n, 0n],
      [new Date(-7), new Date(5), 1n],
      [-7n, 2n ** 52n, 0n],
    ],
  );
});

test('keys, headers and times that repeat are stored once, and others stay plain', async () => {
  const dictionariesOf = async (distinct: number) => {
    const records = times(10_000, (index) => {
      const number = distinct === Infinity ? index : digest(index).readUInt32LE(9) % distinct;
      const key = digest(number);
      return { key, timestamp: key.readUInt32LE(), headers: [[String(key), digest(-number)]] };
    });
    const [group] = await assertReadsBack({ s: records });
    const chunks = group!.columns.map(({ meta_data }) => meta_data!);
    return chunks
      .filter(({ encodings }) => encodings.includes('RLE_DICTIONARY'))
      .map((each) => each.path_in_schema.at(-1));
  };
  assert.deepEqual(await dictionariesOf(201), ['stream', 'time', 'timestamp', 'key', 'name', 'value']);
  assert.deepEqual(await dictionariesOf(Infinity), ['stream']);
});

test('times in short runs stay plain, because they compress better than their indexes', async () => {
  const [group] = await assertReadsBack({ s: times(30_000, (index) => ({ timestamp: 17e11 + 1_000 * (index >> 2) })) });
  assert.deepEqual(
    group!.columns.slice(2, 4).map(({ meta_data }) => meta_data!.encodings),
    [
      ['RLE', 'PLAIN'],
      ['RLE', 'PLAIN'],
    ],
  );
});

test('offsets take next to no space, and those with gaps or beyond 32 bits read back', async () => {
  const [group] = await assertReadsBack({ s: times(30_000, () => ({})) });
  assert.ok(group!.columns[1]!.meta_data!.total_compressed_size < 100n);
  for (const base of [0, 2 ** 31 - 500, 2 ** 52]) {
    const offsetOf = (index: number) => base + index * index;
    await assertReadsBack({ one: times(300, () => ({})), other: times(2, () => ({})) }, offsetOf);
  }
});

test('pages are of version 1, and offsets with a large gap stay plain, as fastparquet needs', async () => {
  for (const [gap, encoding] of [
    [2 ** 23 - 1, 'DELTA_BINARY_PACKED'],
    [2 ** 23, 'PLAIN'],
  ] as const) {
    const [group] = await assertReadsBack({ s: times(2, () => ({})) }, (index) => index * gap);
    const pages = group!.columns.map(({ meta_data }) => meta_data!.encoding_stats!.at(-1)!);
    assert.deepEqual(new Set(pages.map((page) => page.page_type)), new Set(['DATA_PAGE']));
    assert.equal(pages[1]!.encoding, encoding);
  }
});

test('values that were made to collide stay plain', () => {
  const lengthOf = (step: number) => {
    const words = Int32Array.from({ length: 20_000 }, (_, at) => (at % 2 === 0 ? Math.imul((at / 2) % 100, step) : 0));
    return new DictionaryMaker().of(Buffer.from(words.buffer), 10_000, 8)?.length;
  };
  // The second step is the inverse of the hash's multiplier.
  assert.deepEqual([lengthOf(1), lengthOf(0x0e8b2f51)], [100, undefined]);
});
