/** Carries the difference between two snapshots over to the tables: a few statements, whatever their number of rows. */
import { assert } from '../../base/assert.ts';
import { type Sliced, visit } from '../../base/slices.ts';
import { HOLDS, timeOr } from './assumptions.ts';
import type { Excerpt } from './excerpt.ts';
import { textOf } from './literals.ts';
import type { ObjectRecord, StreamRecord } from './records.ts';
import type { Session } from './session.ts';
import { type Changes, NO_CHANGE, TOTALS } from './snapshot.ts';
import { STATE_TABLES, type StateTable, type Tables } from './tables.ts';

const KEYS: Readonly<Record<StateTable, readonly string[]>> = {
  counters: ['name'],
  streams: ['stream_id'],
  objects: ['number'],
  runs: ['object_number', 'byte_offset'],
  jobs: ['job_id'],
  job_inputs: ['object_number'],
  finished_jobs: ['job_id'],
  lanes: ['lane'],
  consumer_offsets: ['stream_id', 'reference'],
  publisher_marks: ['stream_id', 'reference'],
};

/** Of the columns that hold no integer. */
const TYPES: Readonly<Record<string, string>> = {
  name: 'text',
  key: 'text',
  state: 'text',
  checksum: 'text',
  token: 'text',
  kind: 'text',
  worker: 'text',
  reference: 'text',
  config: 'jsonb',
  tracking_snapshot: 'boolean',
  answer: 'bigint[]',
};

/** Writes `columns` of the rows. */
interface Write {
  readonly verb: 'INSERT' | 'UPDATE' | 'DELETE';
  readonly table: StateTable;
  readonly rows: readonly object[];
  readonly columns: readonly string[];
}

export async function writeChanges(session: Session, tables: Tables, changes: Partial<Changes>): Promise<void> {
  const { rowsAtOnce } = session.limits;
  for (const write of writesOf(changes)) {
    for (let from = 0; from < write.rows.length; from += rowsAtOnce) {
      const rows = write.rows.slice(from, from + rowsAtOnce) as Record<string, unknown>[];
      const lists = write.columns.map((column) => rows.map((row) => valueOf(row[column])));
      const text = statementOf(tables, write, rows.length === 1);
      const values = rows.length === 1 ? lists.map(([value]) => value) : lists.map(textOf);
      await session.change(rows.length, text, values);
    }
  }
}

/** Children leave before their parents, and everything leaves before anything takes its place. */
function writesOf(changes: Partial<Changes>): Write[] {
  const writes: Write[] = [];
  for (const table of STATE_TABLES) {
    const { deleted, inserted, updated, changedColumns } = changes[table] ?? NO_CHANGE;
    if (deleted.length > 0) writes.unshift({ verb: 'DELETE', table, rows: deleted, columns: KEYS[table] });
    if (inserted[0]) writes.push({ verb: 'INSERT', table, rows: inserted, columns: Object.keys(inserted[0]) });
    if (updated[0] === undefined) continue;
    const isSent = (column: string): boolean => KEYS[table].includes(column) || changedColumns?.has(column) !== false;
    writes.push({ verb: 'UPDATE', table, rows: updated, columns: Object.keys(updated[0]).filter(isSent) });
  }
  return writes;
}

/** A change to what was not locked would overwrite somebody else's. */
export function* checkLocks(excerpt: Excerpt, { counters, streams, objects }: Changes): Sliced<void> {
  for (const { name } of counters.updated as readonly { name: string }[]) {
    assert(excerpt.lockedCounters.has(name), 'only locked counters change');
  }
  yield* visit(streams.updated.concat(streams.deleted) as StreamRecord[], 1, (record) => {
    assert(excerpt.lockedStreams.has(record.stream_id), 'only locked streams change');
  });
  for (const record of [...objects.updated, ...objects.deleted] as readonly ObjectRecord[]) {
    assert(excerpt.lockedObjects.has(record.number), 'only locked objects change');
  }
}

/** Each column is one parameter: a value for a single row, and otherwise an array. */
function statementOf(tables: Tables, { verb, table, columns }: Write, isSingle: boolean): string {
  const values = columns.map((column, index) => {
    const type = TYPES[column] ?? 'bigint';
    if (isSingle) return `$${index + 1}::${type} AS ${column}`;
    // The subquery hides the number of rows from the planner, which would scan the table for a few hundred.
    return `unnest((SELECT $${index + 1}::${type.endsWith('[]') ? 'text' : type}[]))::${type} AS ${column}`;
  });
  const source = `SELECT ${values.join(', ')} WHERE ${HOLDS}`;
  if (verb === 'INSERT') return `INSERT INTO ${tables[table]} (${columns.join(', ')}) ${source}`;
  const key = KEYS[table].map((column) => `old.${column} = new.${column}`).join(' AND ');
  // After a vacuum of a nearly empty table, a join by key would compare each of its rows with all that change. So each
  // row's place is looked up first. Its lock keeps it there.
  const placed = `SELECT *, (SELECT ctid FROM ${tables[table]} AS old WHERE ${key}) FROM (${source}) AS new OFFSET 0`;
  const rows = isSingle ? `(${source}) AS new WHERE ${key}` : `(${placed}) AS new WHERE old.ctid = new.ctid`;
  if (verb === 'DELETE') return `DELETE FROM ${tables[table]} AS old USING ${rows}`;
  const changing = columns.filter((column) => !KEYS[table].includes(column));
  const list = changing.map((column) => `${column} = ${newValue(table, column)}`).join(', ');
  return `UPDATE ${tables[table]} AS old SET ${list} FROM ${rows}`;
}

/** An updated stream is a `StreamUpdate`. */
function newValue(table: StateTable, column: string): string {
  if (table === 'streams' && column === 'config') return 'coalesce(new.config, old.config)';
  if (table === 'streams' && TOTALS.includes(column)) return `old.${column} + new.${column}`;
  return column === 'state_at' || column === 'committed_at' ? timeOr(`new.${column}`) : `new.${column}`;
}

function valueOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  return Array.isArray(value) ? textOf(value) : JSON.stringify(value);
}
