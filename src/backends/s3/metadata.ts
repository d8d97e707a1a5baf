/** What millrace stores beside each object in S3, and how it asks for it. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { isAbsent, isForbidden, isListed, misrouted } from './absence.ts';
import type { S3Requests } from './requests.ts';
import { isFromS3, notFromS3 } from './s3-errors.ts';
import { sdk } from './sdk.ts';

/** A random word of the writer: tells our own object from another one under the same key. */
export const WRITER_FIELD = 'millrace-writer';
/** MD5 of the whole object in hexadecimal; objects of several parts have none. */
export const DIGEST_FIELD = 'millrace-md5';

export interface ObjectHead {
  readonly bytes: number;
  readonly writer: string | undefined;
}

/** Asks for an object's size and writer; `undefined` when there is no such object. */
export async function headObject(requests: S3Requests, key: string): Promise<ObjectHead | undefined> {
  try {
    return await askHead(requests, key);
  } catch (error) {
    if (!isForbidden(error, 'HeadObject')) throw error;
    // One that is listed may have been written between the two requests.
    return (await isListed(requests, key, error)) ? askHead(requests, key) : undefined;
  }
}

async function askHead(requests: S3Requests, key: string, repeats: number = 0): Promise<ObjectHead | undefined> {
  const command = { Bucket: requests.bucket, Key: requests.remoteKey(key) };
  let answer: unknown;
  try {
    return await requests.send({
      operation: 'HeadObject',
      key,
      send: async (client, abortSignal) => {
        const { ContentLength, Metadata } = await client
          .send(new (sdk().HeadObjectCommand)(command), { abortSignal })
          .catch((error: unknown) => {
            answer = error;
            throw error;
          });
        if (ContentLength === undefined) throw notFromS3('the response lacks the size of the object');
        return { bytes: ContentLength, writer: Metadata?.[WRITER_FIELD] };
      },
    });
  } catch (error) {
    if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND')) throw error;
    if (await isAbsent(requests, key, isFromS3(answer))) return undefined;
    if (repeats === requests.policy.attempts) throw misrouted(requests, 'HeadObject', key);
    // It has been written since, or the 404 was a gateway's.
    return askHead(requests, key, repeats + 1);
  }
}
