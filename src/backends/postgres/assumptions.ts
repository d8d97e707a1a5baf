/**
 * SQL for a transaction whose writes travel with the checks of what they assume. Every transaction that writes begins
 * with a permit. A check that fails takes it away, and each write behind it then changes nothing. An error would do
 * that too, but the server would log it with the whole message.
 */
const PERMIT = 'millrace.permit';
const TIME = 'millrace.time';

export const GIVE_PERMIT: string = `set_config('${PERMIT}', 'on', true)`;
/** The condition of each write. */
export const HOLDS: string = `(current_setting('${PERMIT}') = 'on')`;

/** Returns a row, and takes the permit, unless the condition is true. The COMMIT then has nothing to wait for. */
export function checkOf(condition: string): string {
  const take = `concat(set_config('${PERMIT}', 'off', true), set_config('synchronous_commit', 'off', true))`;
  return `SELECT WHERE CASE WHEN ${condition} THEN false ELSE ${take} <> '' END`;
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
