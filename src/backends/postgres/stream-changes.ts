/** Changes of streams and of what they keep. */
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { StreamConfig, StreamDescription } from '../../record/stream-config.ts';
import type { Decision } from '../../coordinator/commands/decision.ts';
import { deleteEmptied } from '../../coordinator/commands/emptied-streams.ts';
import { configureStream, deleteStream } from '../../coordinator/commands/stream-commands.ts';
import { describeDeadline, DEADLINE_FLAGS_FROM } from '../../coordinator/object-deadline.ts';
import { type Created, type NewStream, NewStreams } from '../../coordinator/commands/create-streams.ts';
import { deadlineFlagFor } from '../../coordinator/state/later-deadline.ts';
import type { State } from '../../coordinator/state/state.ts';
import { change } from './change.ts';
import type { Database } from './database.ts';
import { timeOf } from './keep-time.ts';
import { FAR, type Loader } from './loader.ts';
import { isStorable } from './records.ts';
import { streamFact } from './stream-queries.ts';

/** One would do, but a store with little garbage then equals one in any other coordinator. */
const GARBAGE_FLAGGED = 1_000;

/** One answer for each. `alsoWrite` runs in the same transaction, if a stream is created. */
export async function makeStreams(
  database: Database,
  wanted: readonly NewStream[],
  alsoWrite?: (loader: Loader) => Promise<void>,
): Promise<Created[]> {
  const names = wanted.map(({ name }) => name);
  if (!names.every(isStorable)) throw unstorable();
  const made = await change(
    database,
    async (loader) => {
      const missing = await loader.readStreamsNamed(names);
      if (missing.length === 0) return;
      loader.alsoWrite = async () => alsoWrite?.(loader);
      // Whoever has this lock is the only one to make streams: looking again is enough to keep names unique.
      await loader.lockCounter('stream');
      await loader.readStreamsNamed(missing);
    },
    (state) => createAll(state, wanted),
  );
  for (const { streamId, name } of made.map(({ stream }) => stream)) {
    database.noteDurable(streamFact(streamId, name));
    database.commitGuard.note({ streamId, name });
  }
  return made;
}

function createAll(state: State, wanted: readonly NewStream[]): Decision<Created[]> {
  const streams = new NewStreams(state);
  return { answer: wanted.map((stream) => streams.add(stream)), events: streams.events };
}

function unstorable(): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_INVALID_STREAM_NAME',
    'stream name must be well-formed text without U+0000 in PostgreSQL',
  );
}

export function configure(
  database: Database,
  streamId: number,
  configOf: (config: StreamConfig) => StreamConfig,
): Promise<StreamDescription> {
  let decision: Decision<StreamDescription>;
  return change(
    database,
    async (loader) => {
      // A Kafka listener renews its lease this way.
      loader.session.routine();
      await loader.lockStreams([streamId]);
      const { state } = loader.excerpt;
      decision = configureStream(state, streamId, configOf);
      const flag = deadlineFlagFor(state.stream(streamId), decision.answer.config);
      if (flag !== undefined) await lockObjectsToFlag(loader, flag);
    },
    () => decision,
    database.priorityOf(streamId),
  ).catch((error: unknown) => {
    // Whoever opens the stream with these options again finds them set, and configures nothing.
    if (isMillraceError(error) && error.details['inDoubt'] === true) database.noteDoubt(streamId);
    throw error;
  });
}

/**
 * Of the garbage, which may be that of days, only the latest is flagged. A flag shortens the grace of all older objects
 * too; see `shortenedGrace`.
 */
async function lockObjectsToFlag(loader: Loader, flag: number): Promise<void> {
  const { objects } = loader.tables;
  const isLooser = `(rewrite_by IS NULL OR rewrite_by > $1
    OR rewrite_by BETWEEN (SELECT ${timeOf(loader.tables)}) + $2::bigint AND ${DEADLINE_FLAGS_FROM})`;
  const text = `SELECT number FROM ${objects} WHERE state = 'committed' AND ${isLooser}
    UNION ALL SELECT number FROM ${objects} WHERE state = 'deleting' AND ${isLooser} AND state_at >= coalesce((
      SELECT state_at FROM ${objects} WHERE state = 'deleting' AND committed_at > 0
      ORDER BY state_at DESC OFFSET ${GARBAGE_FLAGGED} LIMIT 1
    ), 0)`;
  const values = [flag, describeDeadline(flag).laterDeadline];
  await loader.lockObjects((await loader.session.rows<{ number: number }>(text, values)).map(({ number }) => number));
}

export function removeStream(database: Database, streamId: number): Promise<boolean> {
  return change(
    database,
    async (loader) => {
      await loader.lockStreams([streamId]);
      if (!loader.excerpt.lockedStreams.has(streamId)) return;
      await loader.loadLists([{ stream_id: streamId, first: 0, last: FAR }]);
      await loader.lockObjects(loader.excerpt.objectNumbers());
    },
    (state) => deleteStream(state, streamId),
  );
}

/** A commit locks its streams too, so it either shows in their rows here or finds them deleted. */
export function removeEmptied(database: Database, streamIds: readonly number[], rule?: 'unwritten'): Promise<number[]> {
  return change(
    database,
    async (loader) => {
      await loader.lockStreams(streamIds);
      const { state, lockedStreams } = loader.excerpt;
      const empty = [...lockedStreams].filter((streamId) => state.stream(streamId).records === 0);
      await loader.loadLists(empty.map((streamId) => ({ stream_id: streamId, first: 0, last: FAR })));
      await loader.lockObjects(loader.excerpt.objectNumbers());
    },
    (state) => deleteEmptied(state, streamIds, rule),
  );
}
