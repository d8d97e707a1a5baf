/** Enforces retention in short transactions, which streams with few runs share. */
import { checkInteger } from '../../coordinator/commands/checks.ts';
import { decide, type Decision } from '../../coordinator/commands/decision.ts';
import { coversOffsets, enforceRetention, RETENTION_RUNS_DEFAULT } from '../../coordinator/commands/retention.ts';
import type { RetentionLimits, RetentionResult } from '../../coordinator/coordinator.ts';
import type { State } from '../../coordinator/state/state.ts';
import { countBelow } from '../../coordinator/state/stream-runs.ts';
import { maintain } from './change.ts';
import type { Database } from './database.ts';
import { dueStreams } from './due-streams.ts';
import { FAR, type Loader } from './loader.ts';
import type { RunRecord } from './records.ts';
import type { Tables } from './tables.ts';
import type { Span } from './window-query.ts';

/** Runs that one transaction judges. */
const STEP_RUNS = 256;
/** Streams whose writers it keeps waiting. */
const STEP_STREAMS = 64;

type TrimmedStream = RetentionResult['streams'][number];

interface Step extends RetentionResult {
  /** How much of the limit it used. */
  readonly taken: number;
}

export async function keepRetention(
  database: Database,
  streamId: number | undefined,
  limits: RetentionLimits = {},
): Promise<RetentionResult> {
  const { maxRuns = RETENTION_RUNS_DEFAULT } = limits;
  checkInteger(maxRuns, 'maxRuns', 1);
  const trimmed = new Map<number, TrimmedStream>();
  let budget = maxRuns;
  for await (const group of streamId === undefined ? dueGroups(database, limits) : [[streamId]]) {
    let step: Step;
    do {
      step = await takeStep(database, group, budget, streamId, limits);
      budget -= step.taken;
      for (const stream of step.streams) {
        const { runs, bytes } = trimmed.get(stream.streamId) ?? { runs: 0, bytes: 0 };
        trimmed.set(stream.streamId, { ...stream, runs: runs + stream.runs, bytes: bytes + stream.bytes });
      }
    } while (step.more && budget > 0 && step.streams.length > 0);
    if (step.more) return { streams: [...trimmed.values()], more: true };
  }
  return { streams: [...trimmed.values()], more: false };
}

/** The due streams by ascending id. A group is one stream, or has no more runs than a step. */
async function* dueGroups(database: Database, limits: RetentionLimits): AsyncGenerator<number[]> {
  const text = `SELECT stream_id, (
      SELECT count(*) FROM (${coveringRuns(database.tables, '1', 'ASC')} LIMIT ${STEP_RUNS}) AS front
    ) AS runs FROM ${namedStreams(database.tables)} ORDER BY stream_id`;
  const due = await dueStreams(database, 'runs', limits);
  for (let from = 0; from < due.length; from += STEP_STREAMS) {
    const values = [due.slice(from, from + STEP_STREAMS)];
    const sizes = await database.read((session) => session.rows<{ stream_id: number; runs: number }>(text, values));
    while (sizes.length > 0) {
      let sum = 0;
      const fitting = sizes.filter(({ runs }) => (sum += runs) <= STEP_RUNS);
      yield sizes.splice(0, fitting.length).map(({ stream_id }) => stream_id);
    }
  }
}

/** With no budget left, only tells whether there would be something to do. A stream that is `named` must exist. */
function takeStep(
  database: Database,
  group: number[],
  budget: number,
  named: number | undefined,
  limits: RetentionLimits,
): Promise<Step> {
  const maxRuns = Math.max(1, Math.min(budget, STEP_RUNS));
  return maintain<Step>(
    database,
    (loader) => loadOldest(loader, group, maxRuns),
    (state) => {
      const decision = enforceRetention(state, named, { ...limits, maxRuns });
      if (budget > 0) return { ...decision, answer: { ...decision.answer, taken: takenBy(state, decision) } };
      const { streams, more } = decision.answer;
      return decide({ streams: [], more: more || streams.length > 0, taken: 0 });
    },
  );
}

function takenBy(state: State, { events }: Decision<RetentionResult>): number {
  let taken = 0;
  for (const event of events) {
    if (event.type !== 'streamTrimmed') continue;
    const stream = state.stream(event.streamId);
    const from = stream.heldRuns;
    const to = from + countBelow(state, stream, event.firstOffset);
    for (let index = from; index < to; index += 1) if (coversOffsets(state, stream.runs.at(index))) taken += 1;
  }
  return taken;
}

/** Loads the oldest readable runs, one more than may go, and the newest one with offsets, which always stays. */
async function loadOldest(loader: Loader, streamIds: readonly number[], maxRuns: number): Promise<void> {
  await loader.lockStreams(streamIds);
  const { session, tables, excerpt } = loader;
  const values = [[...excerpt.lockedStreams]];
  const last = `${coveringRuns(tables, 'position', 'ASC')} OFFSET ${maxRuns} LIMIT 1`;
  const spans = `SELECT stream_id, 0 AS first, coalesce((${last}), ${FAR}) AS last FROM ${namedStreams(tables)}`;
  await loader.loadLists(await session.rows<Span>(spans, values));
  const newest = `SELECT newest.* FROM ${namedStreams(tables)},
    LATERAL (${coveringRuns(tables, '*', 'DESC')} LIMIT 1) AS newest`;
  excerpt.addRuns(await session.rows<RunRecord>(newest, values));
  await loader.lockObjects(excerpt.objectNumbers());
}

function namedStreams({ streams }: Tables): string {
  return `(SELECT stream_id, first_offset FROM ${streams} WHERE stream_id = ANY ($1::bigint[])) AS stream`;
}

/** The runs of `stream` that cover readable offsets. */
function coveringRuns({ runs }: Tables, columns: string, order: 'ASC' | 'DESC'): string {
  return `SELECT ${columns} FROM ${runs} AS run
    WHERE run.stream_id = stream.stream_id AND end_offset > stream.first_offset AND end_offset > run.first_offset
    ORDER BY end_offset ${order}, position ${order}`;
}
