/**
 * What an error of the driver or the server means. Only a code, a place and a redacted message go on: errors of `pg`
 * can lead back to the client, and that to the password.
 */
import { isError } from '../../base/any-error.ts';
import { tlsFailureOf } from '../../base/tls-failure.ts';
import { ADVICE } from '../../errors/advice.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { ErrorCode } from '../../errors/codes.ts';

/** Where the database is, without credentials, and what must never show up in a message. */
export interface Place {
  readonly name: string;
  /** Asked anew for every error: a password function may have returned another one. */
  readonly secrets: () => readonly string[];
  /** A connection has been made, so the options are right and an unknown failure is an outage. */
  readonly hasConnected?: () => boolean;
}

export type FailureKind =
  /** The server rolled back because of other transactions: the same transaction may simply run again. */
  | 'collision'
  /** Another transaction held a lock for longer than this one would wait. */
  | 'locked'
  /** A standby, or a server that takes no writes. */
  | 'readOnly'
  /** The connection failed, or the server is going down or coming up. What it was doing is not known. */
  | 'lost'
  /** The server, or millrace itself, refused: the transaction is rolled back. */
  | 'refused';

const SQLSTATE = /^[0-9A-Z]{5}$/;
const COLLISIONS = new Set(['40001', '40P01']);
const LOCK_TIMEOUT = '55P03';
const READ_ONLY = new Set(['25006', '0A000']);
/** Administrator's command, crash of another session, start-up, idle transaction ended. */
const LOST = new Set(['57P01', '57P02', '57P03', '25P03']);
/**
 * The definite refusals, by SQLSTATE or its class: the login, a missing database or schema, privileges and statements,
 * values and limits, constraints and triggers, corruption. Appends wait out everything else.
 */
const REFUSALS = /^(28|3D|3F|42|21|22|54|23|27|44|09|2F|38|39|P0|XX001|XX002)/;
/** Before the first connection only these pass: connections, transactions, resources, locks, operators, the disk. */
const PASSING_CLASSES = new Set(['08', '25', '40', '53', '55', '57', '58']);
/** A standby that a failover has led to, and trouble inside the server that is not corruption. */
const PASSING_STATES = new Set(['0A000', 'XX000']);
/** Driver errors that no waiting cures, by the beginning of their message. */
const HOPELESS_MESSAGES = ['SASL', 'The server does not support SSL', 'Unknown authenticationOk', 'Invalid '];
/** What Node refuses in the `ssl` option itself. */
const WRONG_TLS_OPTION = /^ERR_(OSSL_|SSL_NO_CIPHER_|TLS_INVALID_|TLS_PROTOCOL_VERSION_CONFLICT)/;
/**
 * PgBouncer reports everything as 08P01, its outages too. These are its refusals of a client, each with its remedy.
 * Its own failure to log in to the server is worded differently, and passes.
 */
const POOLER_REFUSALS: readonly (readonly [RegExp, string])[] = [
  [/^(\S+ authentication failed$|no such user|(unix socket )?login rejected$)/, 'check user and password'],
  [/^no such database/, "add the database to the pooler's configuration, or correct its name"],
  [/^(SSL|TLS connection|TLS client certificate) required$/, 'check the ssl option'],
  [/^unsupported (options )?startup parameter/, 'remove it from the connection string and PGOPTIONS'],
  [/^transaction blocks not allowed/, 'use session or transaction pooling'],
];

/** What the server says a statement failed with; `undefined` when the server said nothing. */
function sqlStateOf(error: unknown): string | undefined {
  const { code } = error as { readonly code?: unknown };
  return typeof code === 'string' && SQLSTATE.test(code) && !code.startsWith('E') ? code : undefined;
}

export function failureKind(error: unknown): FailureKind {
  if (isMillraceError(error)) return 'refused';
  const state = sqlStateOf(error);
  if (state === undefined) return isFromDriver(error) ? 'lost' : 'refused';
  if (COLLISIONS.has(state)) return 'collision';
  if (state === LOCK_TIMEOUT) return 'locked';
  if (READ_ONLY.has(state)) return 'readOnly';
  return state.startsWith('08') || LOST.has(state) ? 'lost' : 'refused';
}

/** The server has refused a statement because of a missing table, function or privilege. */
export function isSchemaError(error: unknown): boolean {
  return sqlStateOf(Object(error))?.startsWith('42') === true;
}

/** Broken invariants are thrown by name; whatever else has no SQLSTATE comes from the driver or the network. */
function isFromDriver(error: unknown): boolean {
  return !isError(error) || ['Error', 'error', 'AggregateError', 'SystemError'].includes(error.name);
}

/** The coded form of an error. Coded errors and broken invariants stay what they are. */
export function postgresError(error: unknown, place: Place, advice: string = ''): unknown {
  if (isMillraceError(error)) return error;
  const state = sqlStateOf(error);
  if (state === undefined && !isFromDriver(error)) return error;
  const refusal = state === '08P01' ? poolerRemedyOf(error) : undefined;
  const usual = state === undefined ? codeOfDriverError(error) : codeOfSqlState(state, place);
  const code = refusal === undefined ? usual : 'ERR_MILLRACE_REFUSED';
  const reason = state === undefined ? networkReason(error) : `SQLSTATE ${state}`;
  const problem = `${place.name} ${problemOf(code, state)} (${reason})`;
  const message = `${problem}: ${textOf(error, place)}${refusal ?? remedyOf(state, code)}${advice}`;
  return new MillraceError(code, message, { details: { reason } });
}

/** A commit whose reply was lost, and that could not be asked about in time. */
export function unresolvedError(last: unknown, place: Place, waited: number, advice: string = ''): MillraceError {
  const reason = sqlStateOf(last) ?? networkReason(last);
  return new MillraceError(
    'ERR_MILLRACE_UNAVAILABLE',
    `${place.name} did not confirm within ${waited} ms whether a commit took effect (${reason}): try again${advice}`,
    { details: { reason, inDoubt: true } },
  );
}

/** A read that a standby answered, in the form of the server's refusal of a write. */
export function standbyError(): Error {
  return Object.assign(new Error('the server is in recovery'), { code: '25006' });
}

/** A primary that still runs after a failover, in the same form. */
export function formerPrimaryError(): Error {
  return Object.assign(new Error('another server has taken over from this one'), { code: '25006' });
}

export function standbyBehindError(place: Place): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_UNAVAILABLE',
    `${place.name} is a standby that has yet to replay what this process has read: try again`,
    { details: { reason: 'standby behind' } },
  );
}

export function rolledBackError(place: Place): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_REFUSED',
    `${place.name} has lost commits that this process has seen, in a failover or a restore: reopen the store`,
    { details: { reason: 'rolled back' } },
  );
}

/** A commit that only the primary is known to have, in the form of one whose outcome is unknown. */
export function unreplicatedError(): Error {
  return Object.assign(new Error('the wait for a synchronous standby was cancelled'), { code: '08007' });
}

function poolerRemedyOf(error: unknown): string | undefined {
  const [, remedy] = POOLER_REFUSALS.find(([pattern]) => pattern.test((error as Error).message)) ?? [];
  return remedy === undefined ? undefined : `; ${remedy}`;
}

function codeOfSqlState(state: string, place: Place): ErrorCode {
  if (place.hasConnected?.() === true)
    return REFUSALS.test(state) ? 'ERR_MILLRACE_REFUSED' : 'ERR_MILLRACE_UNAVAILABLE';
  const passes = PASSING_CLASSES.has(state.slice(0, 2)) || PASSING_STATES.has(state);
  return passes ? 'ERR_MILLRACE_UNAVAILABLE' : 'ERR_MILLRACE_REFUSED';
}

function codeOfDriverError(error: unknown): ErrorCode {
  const { code, message } = error as { readonly code?: unknown; readonly message?: unknown };
  if (tlsFailureOf(error) !== undefined || WRONG_TLS_OPTION.test(String(code))) return 'ERR_MILLRACE_REFUSED';
  const isHopeless = typeof message === 'string' && HOPELESS_MESSAGES.some((start) => message.startsWith(start));
  return isHopeless ? 'ERR_MILLRACE_REFUSED' : 'ERR_MILLRACE_UNAVAILABLE';
}

function networkReason(error: unknown): string {
  const { code } = error as { readonly code?: unknown };
  return typeof code === 'string' && /^[A-Z0-9_]{1,40}$/.test(code) ? code : 'no answer';
}

function problemOf(code: ErrorCode, state: string | undefined): string {
  if (code === 'ERR_MILLRACE_REFUSED') return 'refused';
  return state === undefined ? 'cannot be reached' : 'failed';
}

function textOf(error: unknown, place: Place): string {
  const { message } = error as { readonly message?: unknown };
  let text = typeof message === 'string' && message !== '' ? message : 'no message';
  for (const secret of place.secrets()) if (secret !== '') text = text.replaceAll(secret, '[redacted]');
  return text;
}

function remedyOf(state: string | undefined, code: ErrorCode): string {
  if (state?.startsWith('28') === true) return '; check user, password and pg_hba.conf';
  if (state === '3D000') return '; create the database, or correct its name';
  if (state === '42P01' || state?.startsWith('3F') === true)
    return `; restore what is missing, or if the whole schema is missing: ${ADVICE.schemaMissing}`;
  if (state === '42501') return '; grant the role privileges on the schema, its tables and its sequences';
  if (READ_ONLY.has(state ?? '')) return '; a standby or a read-only server: connect to the primary';
  if (state === '22P05') return '; use other characters, or move the store to a UTF8 database';
  if (state === '53300') return `; ${ADVICE.connections}`;
  if (state === 'XX001' || state === 'XX002') return '; the database is corrupt: restore it, or rebuild its indexes';
  if (state === undefined && code === 'ERR_MILLRACE_REFUSED') return '; check password, TLS and connection options';
  return '';
}
