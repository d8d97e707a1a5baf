/**
 * SQL for a transaction whose writes travel with the checks of what they assume. A check that fails raises no error,
 * which the server would log with the whole message. It leaves a mark, and every write behind it then changes nothing.
 */
const MISSED = 'millrace.missed';
const TIME = 'millrace.time';

/** The condition of each write. It is true in a transaction that assumes nothing. */
export const HOLDS: string = `(current_setting('${MISSED}', true) IS DISTINCT FROM 'on')`;

/** Returns a row, and leaves the mark, unless the condition is true. Its COMMIT then has nothing to wait for. */
export function checkOf(condition: string): string {
  const mark = `concat(set_config('${MISSED}', 'on', true), set_config('synchronous_commit', 'off', true))`;
  return `SELECT WHERE CASE WHEN ${condition} THEN false ELSE ${mark} <> '' END`;
}

/** A condition: the query's columns `key` and `value` hold exactly the keys in $1 and the values in $2. */
export function yields(query: string): string {
  return `(SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM (${query}) AS found (key, value))
    = jsonb_object($1::text[], $2::text[])`;
}

/** The value of `time`, which is kept for `timeOr`. */
export function notingTime(time: string): string {
  return `set_config('${TIME}', (${time})::text, true)::bigint`;
}

/** The time of the change: the one that a check has noted, and otherwise the one at which it was judged. */
export function timeOr(judged: string): string {
  return `coalesce(nullif(current_setting('${TIME}', true), '')::bigint, ${judged})`;
}
