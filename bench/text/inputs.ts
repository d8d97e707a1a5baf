/** The files that are measured: the same rows as CSV, JSON lines, an array, records and lines of 1 KiB. */
import { closeSync, existsSync, mkdirSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { SeededRandom } from '../../src/base/random.ts';
import { recordsOf } from '../start/corpus.ts';

type Row = Readonly<Record<string, string | number>>;

export interface Corpus {
  readonly name: string;
  readonly keyField: string;
  readonly timestampField: string;
  /** The SQL type of each column. */
  readonly columns: Readonly<Record<string, string>>;
  /** How DuckDB reads the time, if not as ISO 8601. */
  readonly timeFormat?: string;
  /** Gives the rows in order. */
  rows(): (index: number) => Row;
}

export interface Inputs extends Readonly<Record<'csv' | 'oddCsv' | 'json' | 'array' | 'records' | 'large', string>> {
  readonly rows: number;
  readonly largeLines: number;
}

const CITIES = ['Berlin', 'Lagos', 'São Paulo', 'Osaka', 'Portland, OR', 'Pune', 'Lyon', 'Leeds', 'Quito', 'Perth'];
const KINDS = ['view', 'click', 'cart', 'purchase', 'search', 'login'];
const LARGE_BYTES = 1_024;
const ROWS_AT_ONCE = 2_000;

export const CORPORA: readonly Corpus[] = [
  {
    name: 'events',
    keyField: 'user',
    timestampField: 'time',
    columns: {
      time: 'TIMESTAMP',
      user: 'TEXT',
      event: 'TEXT',
      path: 'TEXT',
      city: 'TEXT',
      ms: 'INTEGER',
      amount: 'DOUBLE',
    },
    rows() {
      const random = new SeededRandom(7);
      const pick = (names: readonly string[]): string => names[random.below(names.length)]!;
      return (index) => ({
        time: new Date(1_790_000_000_000 + 7 * index).toISOString(),
        user: `u${random.below(50_000)}`,
        event: pick(KINDS),
        path: `/shop/${pick(KINDS)}/${random.below(9_000)}`,
        city: pick(CITIES),
        ms: random.below(900),
        amount: random.below(20_000) / 100,
      });
    },
  },
  {
    name: 'flights',
    keyField: 'origin',
    timestampField: 'date',
    columns: { date: 'TIMESTAMP', delay: 'INTEGER', distance: 'INTEGER', origin: 'TEXT', destination: 'TEXT' },
    timeFormat: '%Y/%m/%d %H:%M',
    rows() {
      const flights = recordsOf('flights-20k.json').map((record) => JSON.parse(String(record)) as Row);
      return (index) => flights[index % flights.length]!;
    },
  },
];

/** Each file is written when it is first asked for. */
export function inputsOf(dir: string, corpus: Corpus, rows: number): Inputs {
  mkdirSync(dir, { recursive: true });
  const write = (name: string, head: string, lineOf: (row: Row, index: number) => string): string => {
    const [path, rowAt] = [join(dir, name), corpus.rows()];
    if (existsSync(path)) return path;
    const file = openSync(path, 'w');
    writeSync(file, head);
    for (let first = 0; first < rows; first += ROWS_AT_ONCE) {
      const length = Math.min(ROWS_AT_ONCE, rows - first);
      writeSync(file, Array.from({ length }, (_, index) => lineOf(rowAt(first + index), first + index)).join(''));
    }
    closeSync(file);
    return path;
  };
  const header = `${Object.keys(corpus.columns).join()}\n`;
  const csvOf = (row: Row): string =>
    Object.values(row)
      .map((cell) => (String(cell).includes(',') ? `"${cell}"` : cell))
      .join();
  const recordOf = (row: Row): string => {
    const time = String(row[corpus.timestampField]);
    const timestamp = Date.parse(time.endsWith('Z') ? time : `${time} UTC`);
    return JSON.stringify({ key: row[corpus.keyField], timestamp, value: JSON.stringify(row) });
  };
  const perLine = Math.round(LARGE_BYTES / JSON.stringify(corpus.rows()(0)).length);
  return {
    rows,
    largeLines: Math.ceil(rows / perLine),
    get csv() {
      return write('rows.csv', header, (row) => `${csvOf(row)}\n`);
    },
    // The kernel leaves a row that begins with a byte order mark to the parser.
    get oddCsv() {
      return write('odd.csv', header, (row, index) => `${index % 10 === 9 ? '\uFEFF' : ''}${csvOf(row)}\n`);
    },
    get json() {
      return write('rows.ndjson', '', (row) => `${JSON.stringify(row)}\n`);
    },
    get array() {
      return write('rows.json', '[', (row, index) => JSON.stringify(row) + (index + 1 === rows ? ']' : ','));
    },
    get records() {
      return write('records.ndjson', '', (row) => `${recordOf(row)}\n`);
    },
    get large() {
      const endOf = (index: number): string => ((index + 1) % perLine === 0 || index + 1 === rows ? '\n' : ',');
      return write('large.txt', '', (row, index) => JSON.stringify(row) + endOf(index));
    },
  };
}
