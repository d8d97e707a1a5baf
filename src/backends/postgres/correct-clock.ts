/** Corrects the stored times after the server's clock was ahead, as `setTimeBack` does for a manifest. */
import { CLOCK_LEAD_MAX } from '../../coordinator/coordinator.ts';
import type { Database } from './database.ts';
import type { Session } from './session.ts';
import type { TableName, Tables } from './tables.ts';

const TIME_COLUMNS: readonly (readonly [TableName, readonly string[]])[] = [
  ['objects', ['state_at', 'committed_at', 'rewrite_by']],
  ['jobs', ['claimed_at', 'lease_until']],
  ['finished_jobs', ['finished_at']],
  ['clock', ['now']],
];

export async function correctClock(database: Database): Promise<void> {
  const { tables } = database;
  if ((await database.read((session) => leadOf(session, tables))) === undefined) return;
  await database.transaction(async (session) => {
    // Every change takes one of these locks before it reads the time.
    const locked = [tables.streams, tables.objects, tables.jobs, tables.counters];
    await session.script(`LOCK TABLE ${locked.join(', ')} IN EXCLUSIVE MODE`);
    const lead = await leadOf(session, tables);
    if (lead === undefined) return { answer: undefined, wrote: false, isTentative: true };
    for (const [table, columns] of TIME_COLUMNS) {
      const changes = columns.map((column) => {
        const past = `WHEN ${column} > $2 THEN $2 ELSE ${column}`;
        return `${column} = CASE WHEN ${column} > $1 THEN ${column} - $1 + $2 ${past} END`;
      });
      const text = `UPDATE ${tables[table]} SET ${changes.join(', ')} WHERE greatest(${columns.join(', ')}) > $2`;
      await session.rows(text, lead);
    }
    return { answer: undefined, wrote: true };
  });
}

/** The coordinator's time and the server's, if the first is too far ahead. */
async function leadOf(session: Session, { clock, wall_clock }: Tables): Promise<[number, number] | undefined> {
  const text = `SELECT max(now) AS kept, greatest(1, ${wall_clock}()) AS wall FROM ${clock}`;
  const [row] = await session.rows<{ kept: number; wall: number }>(text);
  return row !== undefined && row.kept - row.wall > CLOCK_LEAD_MAX ? [row.kept, row.wall] : undefined;
}
