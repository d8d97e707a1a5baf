/**
 * Tells from a few rows whether the store has changed. Every transaction of every release rewrites a row of `clock`, so
 * the versions of those rows are a revision of the whole store.
 *
 * A transaction that leaves a topic alone says so in a row of `counters`, named after the topic and the clock's slot.
 * That note keeps the slot's previous stamp, and counts only while both rows are from the same transaction. A process
 * that writes no notes thus changes every topic.
 */
import { required } from '../../base/assert.ts';
import type { Revisions } from '../complete/change-queries.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

export type Topic = keyof Revisions;

/** What a poll learns before it decides whether to read anything else. */
export interface Moment extends Revisions {
  /** Changes with anything in the store. */
  readonly all: string;
  /** The coordinator's time. */
  readonly now: number;
  /** Streams are created in the order of their ids, so no further one will appear below this. */
  readonly nextStreamId: number;
}

/** Of a row of `clock`. It includes the time, because a restored database uses the ids of transactions again. */
export const STAMP = '((clock.now & 1073741823) << 32) + clock.xmin::text::bigint';

export async function readMoment(session: Session, { clock, counters, wall_clock }: Tables): Promise<Moment> {
  const stamps = (topic: Topic): string => `string_agg(coalesce(${topic}.next, ${STAMP})::text, ' ' ORDER BY slot)`;
  const notes = (topic: Topic): string =>
    `LEFT JOIN note AS ${topic} ON ${topic}.name = '${topic} ' || slot AND ${topic}.writer = clock.xmin`;
  const [row] = await session.rows<Moment>(`
    WITH note AS MATERIALIZED (SELECT name, next, xmin AS writer FROM ${counters})
    SELECT string_agg((${STAMP})::text, ' ' ORDER BY slot) AS "all", ${stamps('settings')} AS settings,
      ${stamps('streams')} AS streams, greatest(${wall_clock}(), max(now)) AS now,
      (SELECT next FROM note WHERE name = 'stream') AS "nextStreamId"
    FROM ${clock} AS clock ${notes('settings')} ${notes('streams')}`);
  const { all, settings, streams, ...rest } = required(row, 'an aggregate has a row');
  const server = session.role?.server ?? '';
  return { ...rest, all: `${server} ${all}`, settings: `${server} ${settings}`, streams: `${server} ${streams}` };
}
