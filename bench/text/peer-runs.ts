/** The same files through `sqlite3` and DuckDB, which fill and export a table of typed columns on disk. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { whyNoDuckDb } from '../../test/support/duckdb.ts';
import { commandCost, type Cost } from './cost.ts';
import type { Corpus, Inputs } from './inputs.ts';
import { programAt } from '../paths.ts';

export type PeerTask = 'csv' | 'json' | 'ndjson' | 'parquet';

interface Peer {
  readonly name: string;
  readonly isInstalled: boolean;
  /** The statements of each task that it can do. The table is `t`. */
  statements(corpus: Corpus, inputs: Inputs, output: string): Partial<Record<PeerTask, string[]>>;
  /** Prints the result of the last statement. */
  run(database: string, statements: readonly string[]): Cost & { readonly output: string };
}

const tableOf = ({ columns }: Corpus): string =>
  `CREATE TABLE t (${Object.entries(columns)
    .map(([name, type]) => `"${name}" ${type}`)
    .join()})`;

export const PEERS: readonly Peer[] = [
  {
    name: 'sqlite3',
    isInstalled: spawnSync('sqlite3', ['--version']).status === 0,
    statements(corpus, { csv, json }, output) {
      const names = Object.keys(corpus.columns);
      const members = names.map((name) => `line ->> '${name}'`).join();
      return {
        csv: [tableOf(corpus), `.import --csv --skip 1 '${csv}' t`],
        json: [
          ...[tableOf(corpus), 'CREATE TEMP TABLE lines (line)', '.mode ascii', String.raw`.separator "\037" "\n"`],
          ...[`.import '${json}' lines`, `INSERT INTO t SELECT ${members} FROM lines`],
        ],
        ndjson: [
          `.once '${output}'`,
          `SELECT json_object(${names.map((name) => `'${name}',"${name}"`).join()}) FROM t`,
        ],
      };
    },
    run: (database, statements) => commandCost('sqlite3', ['-bail', database, ...statements]),
  },
  {
    name: 'DuckDB',
    isInstalled: whyNoDuckDb() === undefined,
    statements(corpus, { csv, json }, output) {
      const times = corpus.timeFormat === undefined ? '' : `, TIMESTAMPFORMAT '${corpus.timeFormat}'`;
      return {
        csv: [tableOf(corpus), `COPY t FROM '${csv}' (HEADER${times})`],
        json: [tableOf(corpus), `COPY t FROM '${json}' (FORMAT json${times})`],
        ndjson: [`COPY t TO '${output}' (FORMAT json)`],
        parquet: [`COPY t TO '${output}' (FORMAT parquet)`],
      };
    },
    run: (database, statements) =>
      commandCost(process.execPath, [programAt('text/duckdb-child.js'), database, statements.join(';')]),
  },
];

/** `undefined` if the peer cannot do it. `dir` is the peer's own. */
export function peerCost(peer: Peer, task: PeerTask, dir: string, corpus: Corpus, inputs: Inputs): Cost | undefined {
  mkdirSync(dir, { recursive: true });
  const [database, output] = [join(dir, 'table.db'), join(dir, 'export')];
  const all = peer.statements(corpus, inputs, output);
  const statements = all[task];
  if (statements === undefined) return undefined;
  rmSync(output, { force: true });
  if (task === 'csv' || task === 'json') rmSync(database, { force: true });
  else if (!existsSync(database)) peer.run(database, all.csv!);
  const cost = peer.run(database, statements);
  assert.equal(Number(peer.run(database, ['SELECT count(*) FROM t']).output), inputs.rows);
  return cost;
}
