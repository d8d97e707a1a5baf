/** One change from the locks to the last row: load, judge, apply, write. */
import { LEASE_STREAM } from '../../record/lease-stream.ts';
import { judging, type SlicedCommand } from '../../coordinator/commands/decision.ts';
import { INLINE_FLAG } from '../../coordinator/object-key.ts';
import { applySliced } from '../../coordinator/state/apply.ts';
import type { StateEvent } from '../../coordinator/state/event.ts';
import type { State } from '../../coordinator/state/state.ts';
import { noteOf } from './change-notes.ts';
import type { Priority } from './connection-queue.ts';
import type { Database, Outcome } from './database.ts';
import { writeJournals } from './journals.ts';
import { keepTime } from './keep-time.ts';
import { Loader } from './loader.ts';
import { writePinned } from './pinned-streams.ts';
import type { StreamRecord } from './records.ts';
import type { Session } from './session.ts';
import { type Changes, changesBetween, NO_CHANGE, type Snapshot, snapshotOf } from './snapshot.ts';
import type { Tables } from './tables.ts';
import { checkLocks, writeChanges } from './write-changes.ts';

/** Locks and loads what the command will look at: streams, then objects, then jobs, each in the order of their keys. */
export type Load = (loader: Loader) => Promise<void>;

/** The answer is durable, also when there was nothing to do. */
export function change<Answer>(
  database: Database,
  load: Load,
  judge: SlicedCommand<Answer>,
  priority?: Priority,
): Promise<Answer> {
  return database.transaction((session) => loadAndChange(database, session, load, judge), priority);
}

/** A change that maintenance tries again and again: when there is nothing to do, nothing is written or promised. */
export function maintain<Answer>(database: Database, load: Load, judge: SlicedCommand<Answer>): Promise<Answer> {
  return database.transaction(async (session) => {
    return { ...(await loadAndChange(database, session, load, judge)), isTentative: true };
  });
}

function loadAndChange<Answer>(
  { tables, known }: Database,
  session: Session,
  load: Load,
  judge: SlicedCommand<Answer>,
): Promise<Outcome<Answer>> {
  return carryOut(new Loader(session, tables), load, judge, (changes) => known.outdate(changes));
}

/** `review` sees what is about to be written, and may throw. */
export async function carryOut<Answer>(
  loader: Loader,
  load: Load,
  judge: SlicedCommand<Answer>,
  review: (changes: Changes, after: Snapshot) => void,
): Promise<Outcome<Answer>> {
  const { session, tables, excerpt } = loader;
  session.byKey();
  await load(loader);
  await loader.complete();
  await session.inSlices(excerpt.link());
  const before = await session.inSlices(snapshotOf(excerpt));
  const { events, answer } = await session.inSlices(judging(excerpt.state, judge));
  if (events.length === 0) {
    if (loader.wrote) await keepTime(session, tables, 0);
    return { answer, wrote: loader.wrote || loader.wroteAside };
  }
  for (const event of events) await session.inSlices(applySliced(excerpt.state, event));
  // Inline objects need neither a grace nor a collector: readers look again, and their bytes go in this transaction.
  const dead = [...excerpt.state.byState.deleting].filter(({ nonce }) => nonce >= INLINE_FLAG);
  const objectNumbers = dead.map(({ number }) => number);
  await session.inSlices(applySliced(excerpt.state, { type: 'objectsGone', objectNumbers }));
  await session.inSlices(excerpt.place());
  const after = await session.inSlices(snapshotOf(excerpt));
  const changes = await session.inSlices(changesBetween(before, after));
  await session.inSlices(checkLocks(excerpt, changes));
  review(changes, after);
  await writeChanges(session, tables, loader.pins ? { ...changes, streams: NO_CHANGE } : changes);
  await loader.writeContent?.();
  await loader.alsoWrite?.();
  await dropDependents(session, tables, changes.streams.deleted as readonly StreamRecord[]);
  const forgotten = objectNumbers.length === 0 ? [] : await loader.dropContents(objectNumbers);
  await writeJournals(loader, events);
  if (loader.pins) await writePinned(loader, before.streams, changes.streams);
  if (!renewsLease(excerpt.state, events))
    await keepTime(session, tables, excerpt.state.now, noteOf(events, changes, forgotten));
  if (!loader.defers && !loader.pins) await session.flush();
  return { answer, wrote: true };
}

/** These tables have no foreign key to `streams`, which would keep an older dump from being restored over them. */
async function dropDependents(session: Session, tables: Tables, deleted: readonly StreamRecord[]): Promise<void> {
  if (deleted.length === 0) return;
  const ids = deleted.map(({ stream_id }) => stream_id);
  for (const table of [tables.feeds, tables.consumer_stamps])
    await session.queue(`DELETE FROM ${table} WHERE stream_id = ANY ($1::bigint[])`, [ids]);
}

function renewsLease({ streams }: State, events: readonly StateEvent[]): boolean {
  return events.every((event) => event.type === 'metadataSet' && streams.get(event.streamId)?.name === LEASE_STREAM);
}
