/**
 * A job replaces runs while appends to their streams go on. It pins the streams, which keeps out whatever ends runs,
 * and locks their rows only in its last message, to add what it has changed to their totals.
 */
import { assert } from '../../base/assert.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { State } from '../../coordinator/state/state.ts';
import { type Loader, partsOf } from './loader.ts';
import type { StreamRecord } from './records.ts';
import type { Snapshot } from './snapshot.ts';

const TOTALS = ['records', 'user_bytes', 'tracking_bytes', 'stored_bytes', 'snapshot_runs', 'tracking_runs'] as const;
const FIXED = ['first_offset', 'next_offset', 'epoch', 'next_position', 'held_runs', 'held_bytes'] as const;
/**
 * Milliseconds. These locks are taken out of order, so the job gives way long before the server would look for a
 * deadlock, and perhaps end an append.
 */
const LOCK_WAIT_MAX = 250;
const LOCK_TIMEOUT = 'SQLSTATE 55P03';
const NEEDS_LOCKS = 'pinned';

/** Which runs are held for their tracking depends on a stream's whole list, which a pin does not keep still. */
export function checkPinnable({ streams }: State): void {
  for (const { firstOffset, trackingRuns, snapshotRuns } of streams.values()) {
    if (firstOffset > 0 && trackingRuns + snapshotRuns > 0) throw needsLocks();
  }
}

/** Sends all earlier writes, and queues those of the streams. */
export async function writePinned(
  loader: Loader,
  before: Snapshot['streams'],
  updated: readonly object[],
): Promise<void> {
  const { session, tables } = loader;
  const rows = (updated as readonly StreamRecord[]).map((row) => {
    const old = before.get(row.stream_id) as StreamRecord;
    assert(
      FIXED.every((column) => row[column] === old[column]),
      'only the totals of a pinned stream change',
    );
    // Its config says whether it is empty, which only the final total tells.
    if (old.config.retention.deleteWhenEmpty === true && row.records !== old.records) throw needsLocks();
    return { row, old };
  });
  await session.flush();
  await session.routine();
  await session.queue(`SELECT set_config('lock_timeout', $1, true)`, [Math.min(session.limits.lock, LOCK_WAIT_MAX)]);
  const lock = `SELECT count(*) FROM (
    SELECT FROM ${tables.streams} WHERE stream_id = ANY ($1::bigint[]) ORDER BY stream_id FOR NO KEY UPDATE) AS locked`;
  const update = `UPDATE ${tables.streams} AS old
    SET config = coalesce(new.config, old.config), ${TOTALS.map((name) => `${name} = old.${name} + new.${name}`).join()}
    FROM unnest($1::bigint[], $2::jsonb[], ${TOTALS.map((_, index) => `$${index + 3}::bigint[]`).join()})
      AS new (stream_id, config, ${TOTALS.join()})
    WHERE old.stream_id = new.stream_id`;
  for (const part of partsOf(rows)) {
    const ids = part.map(({ row }) => row.stream_id);
    const configs = part.map(({ row: { config }, old }) =>
      config.lastRecordAt === old.config.lastRecordAt ? null : JSON.stringify(config),
    );
    const differences = TOTALS.map((name) => part.map(({ row, old }) => row[name] - old[name]));
    await session.queue(lock, [ids]);
    await session.change(part.length, update, [ids, configs, ...differences]);
  }
}

/** Whether a transaction with pins has failed in a way that one with locks would not. */
export function hasGivenWay(error: unknown): boolean {
  return isMillraceError(error) && [NEEDS_LOCKS, LOCK_TIMEOUT].includes(String(error.details['reason']));
}

function needsLocks(): MillraceError {
  return new MillraceError('ERR_MILLRACE_CONFLICT', 'a job must lock its streams', {
    details: { reason: NEEDS_LOCKS },
  });
}
