/** A gateway may serve its maintenance page with status 200, which passes for an empty listing or a short object. */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { S3Client } from '@aws-sdk/client-s3';
import type { StoreMemory } from './store-memory.ts';

const PAGE_START = /^\s*<(!doctype html|html|head|body|h1)/i;
const PAGE_START_BYTES = 256;

interface RawResponse {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
  body: Readable;
}

/** Until an upload has worked, the endpoint may be a web site by mistake, which is no outage. */
export function rejectWebPages(client: S3Client, memory: StoreMemory): void {
  client.middlewareStack.add(
    (next, context) => async (args) => {
      const result = await next(args);
      const response = result.response as RawResponse;
      if (!memory.knows('hasWritten') || !mayBePage(response)) return result;
      // Some servers label their XML as HTML.
      const body = await buffer(response.body);
      if (context.commandName === 'HeadObjectCommand' || PAGE_START.test(body.toString('utf8', 0, PAGE_START_BYTES))) {
        throw Object.assign(new Error('the response is a web page'), { name: 'WebPage' });
      }
      response.body = Readable.from([body], { objectMode: false });
      return result;
    },
    { step: 'deserialize', priority: 'low', name: 'millraceWebPages' },
  );
}

function mayBePage({ statusCode, headers }: RawResponse): boolean {
  const isHtml = statusCode === 200 && headers['content-type']?.startsWith('text/html') === true;
  return isHtml && !Object.keys(headers).some((name) => name.startsWith('x-amz-'));
}
