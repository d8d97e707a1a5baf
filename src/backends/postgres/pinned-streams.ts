/**
 * A job replaces runs while appends to their streams go on. It pins the streams, which keeps out whatever ends runs,
 * and locks their rows only in its last message, to add what it has changed to their totals.
 */
import { assert } from '../../base/assert.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { State } from '../../coordinator/state/state.ts';
import { type Loader, partsOf } from './loader.ts';
import type { StreamRecord } from './records.ts';
import { type Snapshot, type TableChange, TOTALS } from './snapshot.ts';
import { writeChanges } from './write-changes.ts';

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
export async function writePinned(loader: Loader, before: Snapshot['streams'], streams: TableChange): Promise<void> {
  const { session, tables } = loader;
  const updated = streams.updated as readonly StreamRecord[];
  for (const column of streams.changedColumns ?? [])
    assert(column === 'config' || TOTALS.includes(column), 'only the totals of a pinned stream change');
  for (const { stream_id, records } of updated) {
    // Its config says whether it is empty, which only the final total tells.
    const { retention } = (before.get(stream_id) as StreamRecord).config;
    if (retention.deleteWhenEmpty === true && records !== 0) throw needsLocks();
  }
  await session.flush();
  session.routine();
  await session.queue(`SELECT set_config('lock_timeout', $1, true)`, [Math.min(session.limits.lock, LOCK_WAIT_MAX)]);
  const lock = `SELECT count(*) FROM (
    SELECT FROM ${tables.streams} WHERE stream_id = ANY ($1::bigint[]) ORDER BY stream_id FOR NO KEY UPDATE) AS locked`;
  for (const part of partsOf(updated)) await session.queue(lock, [part.map(({ stream_id }) => stream_id)]);
  await writeChanges(session, tables, { streams });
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
