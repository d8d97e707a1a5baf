/** A gateway may serve its maintenance page with status 200, which passes for an empty listing or a short object. */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { S3Client } from '@aws-sdk/client-s3';
import { notFromS3 } from './s3-errors.ts';
import type { StoreMemory } from './store-memory.ts';

const HTML_START = /^\s*<(!doctype html|html|head|body|h1)/i;
const TEXT_START = /^\s*[^\s<]/;
const START_BYTES = 256;
/** Servers differ in the name of the root element. */
const LISTING_ROOT = String.raw`(\w+:)?(List(Bucket|Objects|MultipartUploads)\w*|Result)`;
const LISTING_END = new RegExp(String.raw`</${LISTING_ROOT}\s*>|<${LISTING_ROOT}(\s[^<>]*)?/>`);

interface RawResponse {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
  body: Readable;
}

export function rejectWebPages(client: S3Client, memory: StoreMemory): void {
  client.middlewareStack.add(
    (next, context) => async (args) => {
      const result = await next(args);
      const response = result.response as RawResponse;
      if (response.statusCode < 300 && (await isPage(context.commandName ?? '', response, memory))) {
        response.body.destroy();
        throw notFromS3();
      }
      if (response.statusCode === 206 && 'content-range' in response.headers) memory.learn('hasRead');
      return result;
    },
    { step: 'deserialize', priority: 'low', name: 'millraceWebPages' },
  );
}

async function isPage(command: string, response: RawResponse, memory: StoreMemory): Promise<boolean> {
  if (command.startsWith('List')) return !LISTING_END.test((await peek(response)).toString('latin1'));
  const { headers } = response;
  if (Object.keys(headers).some((name) => name.startsWith('x-amz-') || name === 'content-range')) return false;
  // Every read asks for a range. A page that has no type must not pass for a truncated object.
  if (command === 'GetObjectCommand' && memory.isBucket && !('etag' in headers)) return true;
  if (!hasTypeOfPage(response)) return false;
  if (command === 'HeadObjectCommand' || command === 'GetObjectCommand') return true;
  // Some servers label their XML, or an empty body, as HTML or text.
  const start = (await peek(response)).toString('utf8', 0, START_BYTES);
  return HTML_START.test(start) || TEXT_START.test(start);
}

function hasTypeOfPage({ headers }: RawResponse): boolean {
  const { 'content-type': type = '', etag = '' } = headers;
  // A tool that copies an object may drop its metadata and guess its type, but the ETag is still a digest.
  return /html/i.test(type) || (/^text\/|json/i.test(type) && !/[\da-f]{32}/i.test(etag));
}

/** Reads the body, and leaves it for the SDK to read again. */
async function peek(response: RawResponse): Promise<Buffer> {
  const body = await buffer(response.body);
  response.body = Readable.from([body], { objectMode: false });
  return body;
}
