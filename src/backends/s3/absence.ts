/**
 * Tells a missing object from a missing bucket and from a refusal. S3 answers 404 for the first two, and 403 for the
 * first and the last unless the whole bucket may be listed. A gateway that has lost its server answers 404 too, so
 * only S3's own word proves an object missing. Needs no permission outside the prefix.
 */
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { objectNotFound } from '../../object/object-errors.ts';
import { listObjects } from './listing.ts';
import type { S3Requests } from './requests.ts';
import { errorName, statusOf } from './s3-errors.ts';
import { sdk } from './sdk.ts';

const HTTP_FORBIDDEN = 403;
const HTTP_NOT_FOUND = 404;
const HTTP_RANGE_NOT_SATISFIABLE = 416;

/** Those that were denied HeadBucket do not ask again: each denial is an entry in somebody's audit log. */
const limited = new WeakSet<S3Requests>();

/** Whether `error` is the answer of a server that will not say if the object exists. */
export function isForbidden(error: unknown, operation: string): boolean {
  if (!isMillraceError(error, 'ERR_MILLRACE_REFUSED')) return false;
  return error.details['operation'] === operation && error.details['status'] === HTTP_FORBIDDEN;
}

/**
 * Only a listing that succeeds proves a key absent, so wrong credentials never do. Rejects with `refusal` if the
 * credentials are valid and may not list either, or if the listing itself is not found.
 */
export async function isListed(
  requests: S3Requests,
  key: string,
  refusal: unknown,
  signal?: AbortSignal,
): Promise<boolean> {
  try {
    for await (const entry of listObjects(requests, key, signal)) if (entry.key === key) return true;
    return false;
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    const isSameAnswer =
      isMillraceError(refusal) && refusal.retryable && error.details['status'] === refusal.details['status'];
    throw isSameAnswer || error.details['reason'] === 'AccessDenied' || error.code === 'ERR_MILLRACE_OBJECT_NOT_FOUND'
      ? refusal
      : error;
  }
}

/** Rejects with what a failed read means: one that compaction has overtaken must find the object missing. */
export async function failRead(
  requests: S3Requests,
  key: string,
  error: unknown,
  signal?: AbortSignal,
): Promise<never> {
  await proveAbsent(requests, key, error, signal);
  throw objectNotFound(key, requests.place);
}

/** Rejects unless the failure of GET leaves open whether the object exists, and a listing then lacks it. */
async function proveAbsent(requests: S3Requests, key: string, error: unknown, signal?: AbortSignal): Promise<void> {
  if (!isMillraceError(error) || error.details['operation'] !== 'GetObject') throw error;
  const { status, reason } = error.details;
  const isPlain404 = isPlain(status, reason);
  if (!isPlain404 && status !== HTTP_FORBIDDEN) throw error;
  if (!(await isListed(requests, key, asMissingBucket(requests, error), signal))) return;
  throw isPlain404 ? misrouted(requests, 'GetObject', key) : error;
}

function isPlain(status: unknown, name: unknown): boolean {
  return status === HTTP_NOT_FOUND && name !== 'NoSuchKey' && name !== 'NoSuchBucket';
}

export function misrouted({ place }: S3Requests, operation: string, key: string): MillraceError {
  const message = `${operation} of ${key} at ${place} failed: HTTP 404, but S3 does not confirm that it is missing`;
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, {
    details: { operation, key, status: HTTP_NOT_FOUND },
  });
}

/**
 * After a 404 to HEAD of `key`, which has no body to say what is missing. Rejects with `ERR_MILLRACE_REFUSED` if that
 * is the bucket: it must not look empty. That the bucket answers says nothing of a 404 that is not known to be from
 * S3, because a gateway may have found its server again in between.
 */
export async function isAbsent(requests: S3Requests, key: string, isFromS3: boolean): Promise<boolean> {
  const hasBucket = !limited.has(requests) && (await mayHeadBucket(requests));
  if (hasBucket && isFromS3) return true;
  try {
    return (await isAbsentByGet(requests, key)) ?? (await isUnlisted(requests, key));
  } catch (error) {
    await proveAbsent(requests, key, error);
    return true;
  }
}

async function isUnlisted(requests: S3Requests, key: string): Promise<boolean> {
  return !(await isListed(requests, key, misrouted(requests, 'HeadObject', key)));
}

function asMissingBucket({ place }: S3Requests, error: unknown): unknown {
  if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND')) return error;
  const message = `${place} does not exist; create the bucket, or correct its name`;
  return new MillraceError('ERR_MILLRACE_REFUSED', message, { cause: error });
}

async function mayHeadBucket(requests: S3Requests): Promise<boolean> {
  try {
    await requests.send({
      operation: 'HeadBucket',
      send: (client, abortSignal) =>
        client.send(new (sdk().HeadBucketCommand)({ Bucket: requests.bucket }), { abortSignal }),
    });
    return true;
  } catch (error) {
    if (!isForbidden(error, 'HeadBucket')) throw asMissingBucket(requests, error);
    limited.add(requests);
    return false;
  }
}

/** The answer to GET names what is missing. `undefined` for one that may be a gateway's: no name, or no range. */
function isAbsentByGet(requests: S3Requests, key: string): Promise<boolean | undefined> {
  return requests.send({
    operation: 'GetObject',
    key,
    send: async (client, abortSignal) => {
      const command = new (sdk().GetObjectCommand)({
        Bucket: requests.bucket,
        Key: requests.remoteKey(key),
        Range: 'bytes=0-0',
      });
      try {
        const { Body, ContentRange } = await client.send(command, { abortSignal });
        (Body as { destroy(): void } | undefined)?.destroy();
        if (ContentRange === undefined) return undefined;
      } catch (error) {
        if (errorName(error) === 'NoSuchKey') return true;
        if (requests.memory.wasAccepted && isPlain(statusOf(error), errorName(error))) return undefined;
        if (statusOf(error) !== HTTP_RANGE_NOT_SATISFIABLE) throw error;
      }
      return false;
    },
  });
}
