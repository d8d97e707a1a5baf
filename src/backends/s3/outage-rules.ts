/**
 * Which error answers are outages. An answer alone cannot tell a gateway that has lost its server from a wrong
 * endpoint, but the store's past can: once the bucket has worked, only a listed refusal is final.
 */
import type { ErrorCode } from '../../errors/codes.ts';

export interface ErrorAnswer {
  readonly operation: string;
  readonly name: string;
  readonly status: number;
  /** It has S3's request id, so it is not a gateway's own. */
  readonly isFromS3: boolean;
}

/** What has worked before, in any thread of the store. Each is false by default. */
export interface Past {
  /** Any request, and so the credentials. */
  readonly wasAccepted?: boolean;
  /** A listing, a read of a range or an upload, and so the endpoint. */
  readonly isBucket?: boolean;
  readonly hasListed?: boolean;
  readonly hasWritten?: boolean;
}

/** Some services throttle with 400 or 403. */
const THROTTLING = /Throttl|TooManyRequests|SlowDown|^(Request|Bandwidth)LimitExceeded$/;

/** These answers are never an outage. */
const DEFINITE_NAMES: ReadonlySet<string> = new Set([
  ...['NoSuchBucket', 'NoSuchKey', 'NoSuchUpload', 'InvalidObjectState', 'QuotaExceeded'],
  ...['AccessDenied', 'AllAccessDisabled', 'AccountProblem', 'UserSuspended', 'Unauthorized'],
  ...['InvalidAccessKeyId', 'SignatureDoesNotMatch', 'AuthorizationHeaderMalformed'],
  ...['ExpiredToken', 'ExpiredTokenException', 'TokenRefreshRequired', 'InvalidToken', 'InvalidTokenId'],
  ...['InvalidArgument', 'InvalidRequest', 'MethodNotAllowed', 'NotImplemented', 'EntityTooLarge', 'EntityTooSmall'],
  ...['KMS.DisabledException', 'KMS.NotFoundException'],
]);
/** The proxy's password is wrong, the key exists, the body is too large. */
const DEFINITE_STATUSES: ReadonlySet<number> = new Set([407, 412, 413]);
/** Until an upload has worked, these say that the endpoint is not set up to take one. */
const SETUP_STATUSES: ReadonlySet<number> = new Set([400, 401, 403, 405, 411, 501]);

const READS: ReadonlySet<string> = new Set(['GetObject', 'HeadObject', 'HeadBucket']);
const WRITES: ReadonlySet<string> = new Set([
  'PutObject',
  'CreateMultipartUpload',
  'UploadPart',
  'CompleteMultipartUpload',
]);

export function isOutage(answer: ErrorAnswer, past: Past): boolean {
  const { operation, name, status } = answer;
  if (THROTTLING.test(name)) return true;
  if (isDefinite(answer)) return false;
  // A store also runs where it can never list.
  if (operation === 'ListObjectsV2') return past.hasListed === true;
  const isMisrouted = status === 404 || status < 400;
  if (isMisrouted || READS.has(operation)) return past.wasAccepted === true;
  // Deletions and sweeps have fallbacks for a refusal, which never stops the store.
  if (!WRITES.has(operation)) return false;
  return (SETUP_STATUSES.has(status) || name.startsWith('KMS.') ? past.hasWritten : past.isBucket) === true;
}

/** Of a success that is not S3's. It is never a refusal, because a store that may not list goes on without claims. */
export function codeOfPage(operation: string, past: Past): ErrorCode {
  if ((operation === 'ListObjectsV2' ? past.hasListed : past.isBucket) === true) return 'ERR_MILLRACE_UNAVAILABLE';
  return READS.has(operation) || operation.startsWith('List')
    ? 'ERR_MILLRACE_READ_FAILED'
    : 'ERR_MILLRACE_WRITE_FAILED';
}

function isDefinite({ operation, name, status, isFromS3 }: ErrorAnswer): boolean {
  if (DEFINITE_NAMES.has(name) || DEFINITE_STATUSES.has(status)) return true;
  if (!operation.startsWith('Head')) return false;
  // The answer to HEAD has no name. `absence.ts` follows these two up with a request whose answer has one.
  if (status === 403 || (status === 404 && operation === 'HeadObject')) return true;
  return isFromS3 && [400, 401, 404].includes(status);
}
