/** `findRuns` of many streams as one statement, which sends nothing back for those that have not changed. */
import { required } from '../../base/assert.ts';
import type { FindLimits, FoundRun, RunsAnswer, RunsQuestion } from '../../coordinator/coordinator.ts';
import { blockOf } from './change-notes.ts';
import type { Database } from './database.ts';
import type { Poll } from './polls.ts';
import type { Session } from './session.ts';
import { endSighting, lastCommit, type LastCommitRow } from './sightings.ts';
import { bounded, type KeyedRun, RUNS_MAX, storableId, toFoundRun } from './stream-queries.ts';
import type { Tables } from './tables.ts';

/** A run, or nulls, beside its stream, or nulls. */
interface AnswerRow extends KeyedRun, LastCommitRow {
  readonly id: number;
  /** Of the question, from 1. */
  readonly ordinal: number;
  readonly from_offset: number;
  readonly log_start: number | null;
  readonly watermark: number;
  readonly stream_epoch: number;
}

/** No stream has this log start or epoch. */
const NONE = -1;
/** So many streams are read as quickly as the notes that would spare it. */
const FEW_QUESTIONS = 16;
/** Beyond this, the next change forgets them all, and with them the streams that nobody follows any more. */
const SETTLED_BLOCKS_MAX = 16_384;

/** By block and stream id. */
type Settled = Map<number, Map<number, RunsQuestion>>;

export async function findManyRuns(
  database: Database,
  questions: readonly RunsQuestion[],
  limits: FindLimits,
): Promise<RunsAnswer[]> {
  const rows =
    questions.length > FEW_QUESTIONS && questions.every(({ unless }) => unless !== undefined)
      ? await database.poll((poll) => askUnsettled(poll, questions, limits))
      : await database.read((session) => ask(session, database.tables, questions, limits));
  const { commitGuard } = database;
  const answers = questions.map((): RunsAnswer => 'unchanged');
  let runs: FoundRun[] = [];
  for (const row of rows) {
    const { ordinal, log_start: firstOffset, watermark: nextOffset, stream_epoch: epoch } = row;
    if (answers[ordinal - 1] === 'unchanged') {
      runs = [];
      if (firstOffset === null) commitGuard.lag?.checkAbsent(row.id);
      else {
        commitGuard.lag?.checkPosition(row.id, row.from_offset, nextOffset);
        commitGuard.note(endSighting(row.id, nextOffset, epoch, row));
      }
      answers[ordinal - 1] = firstOffset === null ? 'gone' : { firstOffset, nextOffset, epoch, runs };
    }
    if ((row.object_number as number | null) !== null) runs.push(toFoundRun(row));
  }
  return answers;
}

/** Leaves out the questions that were answered with `unchanged`, for as long as their block has not changed. */
async function askUnsettled(poll: Poll, questions: readonly RunsQuestion[], limits: FindLimits): Promise<AnswerRow[]> {
  const settled = await poll.update<Settled>('ends', ['streams'], (before = new Map(), changed) => {
    if (changed?.size === 0) return before;
    const keepsSome = changed !== undefined && before.size <= SETTLED_BLOCKS_MAX;
    return new Map(keepsSome ? [...before].filter(([block]) => !changed.has(block)) : []);
  });
  const open = [...questions.entries()].filter(
    ([, question]) => !isSame(question, settled.get(blockOf(question.streamId))?.get(question.streamId)),
  );
  if (open.length === 0) return [];
  const asked = open.map(([, question]) => question);
  const rows = await ask(poll.session, poll.tables, asked, limits);
  const changed = new Set(rows.map(({ ordinal }) => ordinal));
  for (const [index, question] of poll.isOnOneServer ? asked.entries() : []) {
    if (changed.has(index + 1)) continue;
    const block = blockOf(question.streamId);
    settled.set(block, (settled.get(block) ?? new Map<number, RunsQuestion>()).set(question.streamId, question));
  }
  return rows.map((row) => ({ ...row, ordinal: required(open[row.ordinal - 1], 'a row answers a question')[0] + 1 }));
}

function isSame({ fromOffset, unless }: RunsQuestion, other: RunsQuestion | undefined): boolean {
  if (other?.fromOffset !== fromOffset) return false;
  return other.unless?.firstOffset === unless?.firstOffset && other.unless?.epoch === unless?.epoch;
}

function ask(
  session: Session,
  tables: Tables,
  questions: readonly RunsQuestion[],
  { maxRuns, maxBytes }: FindLimits,
): Promise<AnswerRow[]> {
  // Whole numbers need no quoting, which would take longer than the query.
  const column = (valueOf: (question: RunsQuestion) => number): string => `{${questions.map(valueOf).join()}}`;
  const values = [
    column(({ streamId }) => storableId(streamId)),
    column(({ fromOffset }) => bounded(fromOffset)),
    column(({ unless }) => unless?.firstOffset ?? NONE),
    column(({ unless }) => unless?.epoch ?? NONE),
    bounded(maxRuns, RUNS_MAX),
    bounded(maxBytes),
  ];
  return session.rows<AnswerRow>(statementOf(tables), values);
}

/**
 * The subqueries hide the arrays' length from the planner. It would expect thousands of walks where there are few, and
 * compile the statement to machine code at every call.
 */
function statementOf(tables: Tables): string {
  const { streams, runs, objects } = tables;
  const arrays = [1, 2, 3, 4].map((number) => `(SELECT $${number}::bigint[])`).join();
  const next = (streamId: string, offset: string): string => `
    SELECT run.* FROM ${runs} AS run
    WHERE run.stream_id = ${streamId} AND run.end_offset > ${offset} AND run.end_offset > run.first_offset
    ORDER BY run.end_offset, run.position LIMIT 1`;
  return `
    WITH RECURSIVE changed AS (
      SELECT ordinal, id, from_offset, first_offset AS log_start, next_offset AS watermark, epoch AS stream_epoch,
        ${lastCommit(tables, 'id')}
      FROM unnest(${arrays}) WITH ORDINALITY AS asked (id, from_offset, known_start, known_epoch, ordinal)
      LEFT JOIN ${streams} ON stream_id = id
      WHERE (next_offset, first_offset, epoch) IS DISTINCT FROM (from_offset, known_start, known_epoch)
    ), walk AS (
      SELECT ordinal, found.*, found.byte_length AS bytes, 1 AS count FROM changed CROSS JOIN LATERAL (
        ${next('id', 'greatest(from_offset, log_start)')}
      ) AS found WHERE $5 > 0
      UNION ALL
      SELECT ordinal, found.*, walk.bytes + found.byte_length, walk.count + 1 FROM walk CROSS JOIN LATERAL (
        ${next('walk.stream_id', 'walk.end_offset')}
      ) AS found WHERE walk.count < $5 AND walk.bytes < $6
    )
    SELECT *, (SELECT key FROM ${objects} WHERE number = object_number) AS key
    FROM changed FULL JOIN walk USING (ordinal) ORDER BY ordinal, count`;
}
