/** Which requests carry `Content-MD5`. One without it is still protected: its signature covers the body's SHA-256. */
import { createHash } from 'node:crypto';
import { types } from 'node:util';
import type { S3Client } from '@aws-sdk/client-s3';
import { statusOf } from './s3-errors.ts';
import type { StoreMemory } from './store-memory.ts';

const HTTP_NOT_IMPLEMENTED = 501;

/** The digest that S3 checks an upload against. It guards against accidents on the way, not against attackers. */
export function md5Base64(bytes: string | Uint8Array): string {
  return createHash('md5').update(bytes).digest('base64');
}

export function adjustDigests(client: S3Client, memory: StoreMemory): void {
  client.middlewareStack.add(
    (next, context) => async (args) => {
      const { headers, body } = args.request as { readonly headers: Record<string, string>; readonly body?: unknown };
      if (context.commandName === 'DeleteObjectsCommand') {
        // Older servers insist on it, where the SDK sends a newer checksum only.
        const hasBody = typeof body === 'string' || types.isUint8Array(body);
        if (hasBody && !memory.knows('isDirectoryBucket')) headers['content-md5'] = md5Base64(body);
        return next(args);
      }
      if (!('content-md5' in headers)) return next(args);
      try {
        if (!memory.knows('isDirectoryBucket')) return await next(args);
      } catch (error) {
        // Behind an alias, only this answer gives a directory bucket away.
        if (statusOf(error) !== HTTP_NOT_IMPLEMENTED || !memory.wasAccepted) throw error;
      }
      delete headers['content-md5'];
      const result = await next(args);
      memory.learn('isDirectoryBucket');
      return result;
    },
    { step: 'build', name: 'millraceDigests' },
  );
}
