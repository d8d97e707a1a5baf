/**
 * What an answer of S3, or the lack of one, means. Only a name, a status and a redacted message go on: the SDK's errors
 * carry what the server sent, and some servers send the access key and the text that was signed.
 */
import { type TlsFailure, tlsFailureOf } from '../../base/tls-failure.ts';
import { ADVICE } from '../../errors/advice.ts';
import { isMillraceError, MillraceError, type ErrorDetails } from '../../errors/millrace-error.ts';
import type { ErrorCode } from '../../errors/codes.ts';
import { printable } from '../../errors/quote.ts';
import { codeOfPage, isOutage, type Past } from './outage-rules.ts';

/** The parts of an SDK or network error that are read; any may be absent. */
interface RemoteError {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly message?: unknown;
  readonly $metadata?: { readonly httpStatusCode?: unknown; readonly requestId?: unknown };
  readonly $response?: { readonly headers?: Readonly<Record<string, unknown>> };
}

export interface FailedRequest extends Past {
  /** The request in S3's words, such as `PutObject`. */
  readonly operation: string;
  readonly key: string | undefined;
  /** Bucket and endpoint, without credentials. */
  readonly place: string;
  /** The forward proxy on the way, without credentials. */
  readonly proxy?: string | undefined;
  /** Whatever must not show up in a message. */
  readonly secrets: readonly string[];
  /** The answer has shown that the clock was off: the next signature will have the server's time. Default false. */
  readonly isClockCorrected?: boolean;
  /** The credentials have expired, and their provider will have others. Default false. */
  readonly isRenewable?: boolean;
  /** As the option. Default true. */
  readonly conditionalWrites?: boolean;
}

/** Names that say more than their status. */
const CODE_BY_NAME: Readonly<Record<string, ErrorCode>> = {
  NoSuchKey: 'ERR_MILLRACE_OBJECT_NOT_FOUND',
  NotFound: 'ERR_MILLRACE_OBJECT_NOT_FOUND',
  NoSuchBucket: 'ERR_MILLRACE_REFUSED',
  PreconditionFailed: 'ERR_MILLRACE_OBJECT_EXISTS',
  // Two writers of one key at once: one of them has won by the next attempt.
  ConditionalRequestConflict: 'ERR_MILLRACE_UNAVAILABLE',
  OperationAborted: 'ERR_MILLRACE_UNAVAILABLE',
  // The server read less than was announced, or something else: the bytes changed on the way.
  RequestTimeout: 'ERR_MILLRACE_UNAVAILABLE',
  IncompleteBody: 'ERR_MILLRACE_UNAVAILABLE',
  BadDigest: 'ERR_MILLRACE_UNAVAILABLE',
  SlowDown: 'ERR_MILLRACE_UNAVAILABLE',
  NotImplemented: 'ERR_MILLRACE_UNSUPPORTED',
  NoSuchUpload: 'ERR_MILLRACE_WRITE_FAILED',
};

const NOT_FROM_S3 = 'UnexpectedResponse';
const NO_CREDENTIALS = 'CredentialsProviderError';
const EXPIRY_NAMES: ReadonlySet<string> = new Set(['ExpiredToken', 'ExpiredTokenException', 'TokenRefreshRequired']);
/** What some servers say once they have forgotten an expired token. The answer to HEAD has no name. */
const VAGUE_NAMES: ReadonlySet<string> = new Set(['InvalidToken', 'InvalidTokenId', 'InvalidAccessKeyId', 'Unknown']);
/** The requests that `conditionalWrites` changes. */
const CONDITIONAL: ReadonlySet<string> = new Set(['PutObject', 'CompleteMultipartUpload']);

/** Of JavaScript's own errors, whose names say nothing. */
const PLAIN_NAME = /^(?:Type|Range|Syntax)?Error$/;
const CAUSE_LENGTH_MAX = 200;

const PAGE_REMEDY = '; check the endpoint, and any gateway in front of it';
const PROXY_REMEDY = "; check the proxy's user, password and access rules";
const TLS_REMEDIES: Readonly<Record<TlsFailure, string>> = {
  untrusted: "the server's certificate is not trusted: set NODE_EXTRA_CA_CERTS to the PEM file of its authority",
  dates: "the server's certificate has expired or is not valid yet: renew it, or correct the system clock",
  name: "the server's certificate is for another host name: correct endpoint or forcePathStyle",
  protocol: 'the TLS handshake failed: check the port, and use an http:// endpoint for a server without TLS',
};

/** For a request to throw when its answer has the status of a success, but not the content. */
export function notFromS3(message: string = 'the response is not that of an S3 server'): Error {
  return Object.assign(new Error(message), { name: NOT_FROM_S3 });
}

/** The coded form of a failed request. Errors that are coded already stay what they are. */
export function s3Error(error: unknown, request: FailedRequest): MillraceError {
  if (isMillraceError(error)) return error;
  const name = errorName(error);
  if (name === NO_CREDENTIALS) return providerError(error, request);
  if (name === NOT_FROM_S3) return coded(codeOfPage(request.operation, request), error, request, PAGE_REMEDY);
  const tls = tlsFailureOf(error);
  if (tls !== undefined) return coded('ERR_MILLRACE_REFUSED', error, request, tlsRemedy(tls, request));
  const status = statusOf(error);
  const answer = { operation: request.operation, name, isFromS3: isFromS3(error) };
  const isPassing = status !== undefined && isOutage({ ...answer, status }, request);
  const verdict = isPassing ? 'ERR_MILLRACE_UNAVAILABLE' : (CODE_BY_NAME[name] ?? codeByStatus(status));
  // The answer to HEAD does not say that the time was why.
  const isCured = request.isClockCorrected === true || request.isRenewable === true;
  const code = verdict === 'ERR_MILLRACE_REFUSED' && isCured ? 'ERR_MILLRACE_UNAVAILABLE' : verdict;
  const isOfProxy = status === 407 || name === 'ProxyRefused';
  const mayBeOfProxy = request.proxy !== undefined && status === 403 && !answer.isFromS3;
  const advice = (isOfProxy || mayBeOfProxy ? PROXY_REMEDY : '') + (isOfProxy ? '' : remedy(code, name, request));
  return coded(code, error, request, advice);
}

function tlsRemedy(tls: TlsFailure, { proxy }: FailedRequest): string {
  if (proxy?.startsWith('https:') !== true) return `; ${TLS_REMEDIES[tls]}`;
  if (tls !== 'protocol') return `; ${TLS_REMEDIES[tls]} (the server may be the proxy)`;
  return '; the TLS handshake failed: use an http:// URL for a proxy or an endpoint without TLS';
}

/** What follows the place in a message. */
export function through(proxy: string | undefined): string {
  return proxy === undefined ? '' : ` through the proxy ${proxy}`;
}

/** The provider gave no credentials. It cannot tell an outage from a mistake, but the store's past can. */
export function providerError(error: unknown, request: FailedRequest): MillraceError {
  if (isMillraceError(error)) return error;
  const isRefusal =
    errorName(error) === NO_CREDENTIALS ||
    tlsFailureOf(error) !== undefined ||
    codeByStatus(statusOf(error)) !== 'ERR_MILLRACE_UNAVAILABLE';
  if (request.wasAccepted === true || !isRefusal) {
    return coded('ERR_MILLRACE_UNAVAILABLE', error, request, '; the credential provider is unavailable');
  }
  const advice = `; the SDK's provider chain gave no credentials: ${ADVICE.credentials}`;
  return coded('ERR_MILLRACE_REFUSED', error, request, advice);
}

/** Whether the refusal is one that some servers give to an expired token, among others. */
export function mayBeExpiry(error: unknown): boolean {
  const isRefusal = [400, 401, 403].includes(statusOf(error) ?? 0);
  return isRefusal && VAGUE_NAMES.has(errorName(error));
}

/** AWS answers HEAD with a bare 400 for an expired token, and with 403 for a missing permission. */
export function isExpiry(error: unknown): boolean {
  const name = errorName(error);
  return EXPIRY_NAMES.has(name) || (name === 'Unknown' && statusOf(error) === 400);
}

function coded(code: ErrorCode, error: unknown, request: FailedRequest, advice: string): MillraceError {
  const remote = (typeof error === 'object' && error !== null ? error : {}) as RemoteError;
  const status = statusOf(error);
  const name = errorName(error);
  const { operation, key, place } = request;
  const requestId = remote.$metadata?.requestId;
  const details: ErrorDetails = {
    operation,
    reason: name,
    ...(key === undefined ? {} : { key }),
    ...(status === undefined ? {} : { status }),
    ...(typeof requestId === 'string' ? { requestId } : {}),
  };
  // The answer to HEAD has no body that would say more than its status.
  const answer = status === undefined ? name : `${name === 'Unknown' ? '' : `${name}, `}HTTP ${status}`;
  const what = key === undefined ? operation : `${operation} of ${key}`;
  const cause = redactedCause(remote, name, request.secrets);
  const line = printable(cause.message.replace(/\n.*/s, '').slice(0, CAUSE_LENGTH_MAX));
  const why = PLAIN_NAME.test(name) && (status ?? 0) < 300 ? ` (${line})` : '';
  const message = `${what} at ${place}${through(request.proxy)} failed: ${answer}${why}${advice}`;
  return new MillraceError(code, message, { details, cause });
}

/** The HTTP status behind an error; `undefined` when no answer came. */
export function statusOf(error: unknown): number | undefined {
  const status = (error as RemoteError | undefined)?.$metadata?.httpStatusCode;
  return typeof status === 'number' ? status : undefined;
}

/** Whether the answer has S3's request id. The SDK's `requestId` may be a gateway's. */
export function isFromS3(error: unknown): boolean {
  return (error as RemoteError | undefined)?.$response?.headers?.['x-amz-request-id'] !== undefined;
}

/** S3's name of an error, or the system's code of one that S3 never answered. */
export function errorName(error: unknown): string {
  const { name, code } = (typeof error === 'object' && error !== null ? error : {}) as RemoteError;
  if (typeof code === 'string' && (/^E[A-Z_0-9]+$/.test(code) || tlsFailureOf(error) !== undefined)) return code;
  return typeof name === 'string' && /^[\w.]{1,80}$/.test(name) ? name : 'UnknownError';
}

function codeByStatus(status: number | undefined): ErrorCode {
  // No answer: refused, reset, timed out, unknown host. The network may come back.
  if (status === undefined) return 'ERR_MILLRACE_UNAVAILABLE';
  if (status === 404) return 'ERR_MILLRACE_OBJECT_NOT_FOUND';
  if (status === 412) return 'ERR_MILLRACE_OBJECT_EXISTS';
  if (status === 501) return 'ERR_MILLRACE_UNSUPPORTED';
  // An answer of 2xx that could not be read was cut short.
  const isPassing = status < 300 || status === 408 || status === 409 || status === 429 || status >= 500;
  return isPassing ? 'ERR_MILLRACE_UNAVAILABLE' : 'ERR_MILLRACE_REFUSED';
}

function remedy(code: ErrorCode, name: string, { operation, conditionalWrites = true }: FailedRequest): string {
  if (name === 'NoSuchBucket') return '; create the bucket, or correct its name';
  if (name === 'RequestTimeTooSkewed') return '; correct the system clock';
  if (EXPIRY_NAMES.has(name)) return '; the session token has expired and must be renewed';
  if (code === 'ERR_MILLRACE_REFUSED') return '; check credentials, permissions, region and bucket';
  if (code !== 'ERR_MILLRACE_UNSUPPORTED') return '';
  const mayBeCondition = conditionalWrites && CONDITIONAL.has(operation);
  return `; the server does not implement this request${mayBeCondition ? `: ${ADVICE.conditionalWrites}` : ''}`;
}

function redactedCause(remote: RemoteError, name: string, secrets: readonly string[]): Error {
  let message = typeof remote.message === 'string' ? remote.message : name;
  for (const secret of secrets) message = message.replaceAll(secret, '[redacted]');
  const cause = new Error(message);
  cause.name = name;
  return cause;
}
