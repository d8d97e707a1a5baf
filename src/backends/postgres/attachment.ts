/**
 * A value that stays out of a transaction's statements, whose text the server logs with every error. It is bound as a
 * parameter and kept in a setting until the transaction ends. That happens before any lock is taken, since the server
 * has no timeout for a client that freezes between the messages of a statement with parameters.
 */
const SETTING = 'millrace.attachment';

/** The leading space tells an empty value from a setting that an earlier transaction has left empty. */
export const ATTACH: string = `SELECT WHERE set_config('${SETTING}', ' ' || $1::text, true) IS NULL`;

/** The attached base64 text, decoded, as an SQL expression. Decoding skips the space. */
export const ATTACHED: string = `decode(nullif(current_setting('${SETTING}'), ''), 'base64')`;
