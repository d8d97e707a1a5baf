/** The stage `parquet` of `test:explore`: exports as DuckDB, pyarrow, polars and fastparquet read them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parquetEncoder } from '../../../../src/products/cli/export/parquet.ts';
import { queryDuckDb } from '../../../support/duckdb.ts';
import { stagedOf } from '../../../support/staged-records.ts';

type Columns = Record<string, unknown[]>;
/** The offsets of each stream. */
type Streams = Readonly<Record<string, readonly number[]>>;

const PREFIX = '/usr/local/lib/millrace-parquet-readers';
const PACKAGES = ['pyarrow', 'polars', 'fastparquet'];
const MEMORY_BYTES: number = 4 * 2 ** 30;
const ONE_THREAD = { POLARS_MAX_THREADS: '1', OMP_NUM_THREADS: '1', OPENBLAS_NUM_THREADS: '1' };
const BINARY: Buffer = Buffer.from([0xff, 0, 0xc3]);
const NOON: number = Date.UTC(2026, 0, 31, 12);
const NAMES = 'stream offset time timestamp key key_bytes value value_text value_bytes headers'.split(' ');

const run = (length: number, offsetOf: (index: number) => number = (index) => index): number[] =>
  Array.from({ length }, (_, index) => offsetOf(index));
/** Every 37th offset follows a gap of this size. */
const withGaps = (gap: number): number[] => run(300, (index) => index + Math.floor(index / 37) * (gap - 1));

const FILES: Readonly<Record<string, Streams>> = {
  'no records': {},
  'one record': { a: [7] },
  'fewer records than a packed group of levels': { a: run(5) },
  'exactly one block of deltas': { a: run(129) },
  'several row groups': { a: run(140_000) },
  'offsets beyond 32 bits': { a: run(300, (index) => 2 ** 52 + index * index) },
  'the widest deltas, in both directions': { a: [...run(40), 2 ** 23 + 38], b: run(40, (index) => 39 + index) },
  'gaps of 30 bits': { a: withGaps(2 ** 29) },
  'gaps of billions': { a: withGaps(5e9), b: run(3), c: [2 ** 52] },
};

/** The kinds of keys, values and headers take turns. Some keys and times repeat, so that they get a dictionary. */
function recordOf(offset: number) {
  const key = [`ké${(offset * offset) % 1_009}`.repeat(3), null, BINARY][offset % 3] ?? null;
  const value = [`{"id":${offset}}`, 'größe', null, BINARY, ''][offset % 5] ?? null;
  const headers = (
    [
      ['a', 'é'],
      ['b', BINARY],
      ['a', null],
    ] as const
  ).slice(0, offset % 4);
  return { key, value, headers, timestamp: offset % 11 === 3 ? -(2 ** 52) : NOON + 997 * (offset % 251) };
}

function columnsOf(streams: Streams): Columns {
  const split = (content: string | Buffer | null): unknown[] =>
    typeof content === 'string' ? [content, null] : [null, content?.toString('hex') ?? null];
  const rows = Object.entries(streams).flatMap(([stream, offsets]) =>
    offsets.map((offset) => {
      const { key, value, headers, timestamp } = recordOf(offset);
      const values = offset % 5 === 0 ? [value, null, null] : [null, ...split(value)];
      const list = headers.map(([name, content]) => ({
        name,
        value: split(content)[0],
        value_bytes: split(content)[1],
      }));
      return [stream, offset, timestamp < 0 ? null : timestamp, timestamp, ...split(key), ...values, list];
    }),
  );
  return Object.fromEntries(NAMES.map((name, column) => [name, rows.map((row) => row[column])]));
}

async function writeExport(path: string, streams: Streams): Promise<void> {
  const encoder = await parquetEncoder();
  const parts: Buffer[] = [];
  for (const [name, offsets] of Object.entries(streams)) {
    const batch = stagedOf(offsets.map(recordOf)).toBatch([...offsets]);
    for (const part of encoder.add(name, batch)) parts.push(Buffer.from(part));
  }
  writeFileSync(path, Buffer.concat([...parts, encoder.end()]));
}

async function readByDuckDb(path: string): Promise<Columns> {
  const rows = await queryDuckDb(
    dir,
    `SET memory_limit = '${MEMORY_BYTES}B';
    SELECT stream, "offset"::DOUBLE, epoch_ms(time)::DOUBLE, timestamp::DOUBLE, key, lower(hex(key_bytes)),
      value, value_text, lower(hex(value_bytes)),
      [{name: h.name, value: h.value, value_bytes: lower(hex(h.value_bytes))} FOR h IN headers] FROM '${path}'`,
  );
  return Object.fromEntries(NAMES.map((name, column) => [name, rows.map((row) => row[column])]));
}

function readByPython(reader: string, path: string): Columns {
  const command = [join(PREFIX, 'bin/python'), join(import.meta.dirname, 'read.py'), reader, path];
  const options = { encoding: 'utf8', maxBuffer: 2 ** 28, env: { ...process.env, ...ONE_THREAD } } as const;
  return JSON.parse(execFileSync('prlimit', [`--data=${MEMORY_BYTES}`, ...command], options)) as Columns;
}

/** fastparquet parses JSON values, and cannot read a list of structs from any writer. */
function asFastparquetGives({ value = [], headers = [], ...others }: Columns): Columns {
  const parsed = value.map((json) => (typeof json === 'string' ? (JSON.parse(json) as unknown) : null));
  return { ...others, value: parsed, headers: headers.map(() => null) };
}

if (!existsSync(join(PREFIX, 'bin/python'))) {
  const place = ['--prefix', PREFIX, '--override-channels', '--channel', 'conda-forge'];
  execFileSync('micromamba', ['create', '--quiet', '--yes', ...place, ...PACKAGES], { stdio: 'inherit' });
}
const dir: string = mkdtempSync(join(tmpdir(), 'millrace-readers-'));
after(() => rmSync(dir, { recursive: true }));

for (const [name, streams] of Object.entries(FILES)) {
  test(`an export with ${name}`, async (t) => {
    const path = join(dir, 'export.parquet');
    await writeExport(path, streams);
    const written = columnsOf(streams);
    for (const reader of ['DuckDB', 'pyarrow', 'polars', 'fastparquet']) {
      await t.test(reader, async () => {
        const found = reader === 'DuckDB' ? await readByDuckDb(path) : readByPython(reader, path);
        const expected = reader === 'fastparquet' ? asFastparquetGives(written) : written;
        assert.deepEqual(Object.keys(found), NAMES);
        for (const column of NAMES) {
          assert.equal(found[column]!.length, expected[column]!.length, column);
          // A diff of two whole columns would take minutes.
          expected[column]!.forEach((cell, row) =>
            assert.deepEqual([column, row, found[column]![row]], [column, row, cell]),
          );
        }
      });
    }
  });
}
