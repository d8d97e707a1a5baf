/** Exports as real DuckDB reads them. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { ROOT } from '../../docs/snippets.ts';
import { queryDuckDb, whyNoDuckDb } from '../../support/duckdb.ts';
import { succeed } from '../cli-process.ts';
import { type StoreFixture, storeWith } from '../store-fixture.ts';
import { AWKWARD } from './awkward-records.ts';

const skip = whyNoDuckDb() ?? false;
const NOON = Date.UTC(2026, 0, 31, 12);
const ORDERS = 140_000;
const LINES = `read_ndjson('awkward.ndjson', columns = {stream: 'TEXT', "offset": 'BIGINT', time: 'TIMESTAMPTZ',
  timestamp: 'BIGINT', key: 'TEXT', key_base64: 'TEXT', value: 'JSON', value_text: 'TEXT', value_base64: 'TEXT',
  headers: 'STRUCT(name TEXT, value TEXT, value_base64 TEXT)[]'})`;
const FORMATS = [
  { format: 'parquet', table: "'awkward.parquet'", binary: (name: string) => `${name}_bytes` },
  { format: 'ndjson', table: LINES, binary: (name: string) => `from_base64(${name}_base64)` },
];

let fixture: StoreFixture;
const query = (sql: string): Promise<unknown[][]> => queryDuckDb(fixture.path, sql);
const hex = (bytes: Buffer | null): string | null => bytes && bytes.toString('hex').toUpperCase();

before(async () => {
  const orders = Array.from({ length: ORDERS }, (_, index) => ({
    key: 'a',
    timestamp: NOON + index,
    value: '{"customer":{"country":"NZ"},"amount":2}',
    headers: index === 50_000 ? [['source', 'import'] as const] : [],
  }));
  fixture = await storeWith({ awkward: AWKWARD, orders, empty: [] });
  for (const file of ['awkward.parquet', 'awkward.ndjson', 'orders.parquet', 'orders.ndjson', 'empty.parquet']) {
    await succeed(['export', fixture.store, file.replace(/\..*/, ''), '-o', join(fixture.path, file)]);
  }
});
after(() => fixture.remove());

for (const { format, table, binary } of FORMATS) {
  suite(format, { skip }, () => {
    test('has every byte of every record', async () => {
      const content = (name: string): string => `hex(coalesce(${binary(name)}, encode(${name})))`;
      const rows = await query(`SELECT stream, "offset"::INT, timestamp, epoch_ms(time), ${content('key')},
        hex(coalesce(${binary('value')}, encode(value_text), encode(value::TEXT))),
        [[h.name, ${content('h.value')}] FOR h IN headers] FROM ${table}`);
      const expected = AWKWARD.map(({ timestamp, key, value, headers }, offset) => [
        ...['awkward', offset, String(timestamp), Math.abs(timestamp) < 1e15 ? String(timestamp) : null],
        ...[hex(key), hex(value), headers.map(([name, bytes]) => [name, hex(bytes)])],
      ]);
      assert.deepEqual(rows, expected);
    });

    test('gives the fields of JSON values among others, with all their digits', async () => {
      const ids = await query(`SELECT (value->>'id')::HUGEINT FROM ${table} WHERE value.id IS NOT NULL`);
      assert.deepEqual(ids.flat(), [
        '9007199254740993',
        '-123456789012345678901234567890',
        '18446744073709551615',
        '4',
        '5',
      ]);
      assert.deepEqual(await query(`SELECT max(value->>'cut') FROM ${table}`), [['\ufffd \ufffd \\ud83d \ufffd😀']]);
    });

    test('is filtered by time without a schema', async () => {
      const rows = await query(`SELECT min("offset"), sum(value.amount::INT) FROM 'orders.${format}'
        WHERE stream = 'orders' AND time >= '2026-01-31 12:00:30Z'`);
      assert.deepEqual(rows, [['30000', '220000']]);
    });
  });
}

test('a Parquet file has as many row groups as it needs, or none', { skip }, async () => {
  assert.deepEqual(await query("SELECT num_row_groups > 1 FROM parquet_file_metadata('orders.parquet')"), [[true]]);
  assert.deepEqual(await query("SELECT count(value) FROM 'empty.parquet'"), [['0']]);
});

test('the queries of the manual work', { skip }, async () => {
  const guide = readFileSync(join(ROOT, 'docs/reference/cli.md'), 'utf8');
  const queries = [...guide.matchAll(/```sql\n(.*?);\n```/gs)].flatMap(([, block = '']) => block.split(';'));
  assert.deepEqual(await Promise.all(queries.map(query)), [
    [['NZ', '280000.00']],
    [['2026-01-31 12:00:00+00', '140000']],
    [['orders', '50000']],
    [['NZ', '280000']],
    [['NZ', '140000']],
  ]);
});
