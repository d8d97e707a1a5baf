/** The bytes of inline objects. A row leaves out the zeros that pad its segment to whole pages. */
import { flat } from '../../base/write-text.ts';
import type { ObjectCommit } from '../../coordinator/coordinator.ts';
import type { InlineEntry } from '../../coordinator/coordinator.ts';
import type { InlineTotals, WithContent } from '../../coordinator/inline-objects.ts';
import { INLINE_SUFFIX, parseObjectKey } from '../../coordinator/object-key.ts';
import { HOLDS } from './assumptions.ts';
import { ATTACHED } from './attachment.ts';
import type { Database } from './database.ts';
import type { Session } from './session.ts';
import { ANCHOR_SPACING } from './sightings.ts';
import type { Tables } from './tables.ts';

/** The condition of the index `objects_inline`. It can be asked of a schema without inline objects too. */
export const IS_INLINE: string = `state = 'committed' AND key LIKE '%${INLINE_SUFFIX}'`;

interface InlineRecord {
  readonly key: string;
  readonly padding_at: number;
  readonly padding: number;
  readonly content: string;
}

/** Call it before the transaction sends anything. Returns what stores the bytes, if the object is inline. */
export function attachContent(
  session: Session,
  tables: Tables,
  commit: ObjectCommit & WithContent,
): (() => Promise<void>) | undefined {
  if (commit.inline === undefined) return undefined;
  const { content, answeredKey = '' } = commit.inline;
  const { byteOffset = 0, byteLength = 0 } = commit.runs.at(-1) ?? {};
  const from = byteOffset + byteLength;
  let to = from;
  while (content[to] === 0) to += 1;
  session.attach(Buffer.concat([content.subarray(0, from), content.subarray(to)]).toString('base64'));
  const text = `INSERT INTO ${tables.inline_objects}
    SELECT $1::bigint, $2::bigint, $3::integer, $4::integer, ${ATTACHED} WHERE ${HOLDS}`;
  return () => session.queue(text, [numberOf(commit.key), numberOf(answeredKey), from, to - from]);
}

/**
 * Deletes the bytes of objects that are gone. A tombstone serves only to answer a repeated commit, so it goes too once
 * a later commit has said that the answer arrived. An empty answer notes that for an object which still lives.
 * The statement takes their numbers, and returns those of the deleted tombstones.
 */
export function dropping({ inline_objects, objects }: Tables): string {
  return `
    WITH dropped AS (DELETE FROM ${inline_objects} WHERE number = ANY ($1::bigint[]) AND ${HOLDS} RETURNING answered),
    settled AS (
      SELECT number, state FROM ${objects} WHERE number = ANY (ARRAY(
        SELECT answered FROM dropped
        UNION ALL SELECT number FROM ${objects} WHERE number = ANY ($1::bigint[]) AND answer = '{}'
      )) AND number % ${ANCHOR_SPACING} <> 0 AND ${HOLDS} FOR UPDATE SKIP LOCKED
    ), noted AS (
      UPDATE ${objects} SET answer = '{}' WHERE number = ANY (ARRAY(SELECT number FROM settled WHERE state <> 'gone'))
    )
    DELETE FROM ${objects} WHERE number = ANY (ARRAY(SELECT number FROM settled WHERE state = 'gone'))
    RETURNING number`;
}

export async function readInline(database: Database, keys: readonly string[]): Promise<Map<string, Uint8Array>> {
  const { inline_objects, objects } = database.tables;
  const text = `
    SELECT (SELECT key FROM ${objects} WHERE number = inline.number), padding_at, padding,
      encode(content, 'hex') AS content
    FROM ${inline_objects} AS inline WHERE number = ANY ($1::bigint[])`;
  const rows = await database.read((session) => {
    session.byKey();
    return session.rows<InlineRecord>(text, [keys.map(numberOf)]);
  });
  return new Map(rows.map((row) => [row.key, padded(row)]));
}

export function listInline(database: Database): Promise<InlineEntry[]> {
  const { objects, job_inputs } = database.tables;
  const text = `
    SELECT key, bytes, live_runs AS "liveRuns" FROM ${objects}
    WHERE ${IS_INLINE} AND number NOT IN (SELECT object_number FROM ${job_inputs}) ORDER BY committed_at, number`;
  return database.poll((poll) => poll.list('inline objects', () => poll.session.list<InlineEntry>(text)));
}

export async function inlineTotals(database: Database): Promise<InlineTotals> {
  const text = `
    SELECT count(*) AS objects, coalesce(sum(bytes), 0)::bigint AS bytes, coalesce(sum(live_runs), 0)::bigint AS runs
    FROM ${database.tables.objects} WHERE ${IS_INLINE}`;
  const [totals] = await database.poll((poll) =>
    poll.list('inline totals', () => poll.session.rows<InlineTotals>(text)),
  );
  return totals as InlineTotals;
}

function numberOf(key: string): number | undefined {
  return parseObjectKey(key)?.number;
}

function padded({ content, padding_at, padding }: InlineRecord): Uint8Array {
  const kept = Buffer.from(flat(content), 'hex');
  const head = kept.subarray(0, padding_at);
  const bytes = new Uint8Array(kept.length + padding);
  bytes.set(head);
  bytes.set(kept.subarray(head.length), head.length + padding);
  return bytes;
}
