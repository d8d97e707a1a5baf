/** An HTTP proxy that makes a real S3 server answer as other providers do, by their documentation and bug reports. */
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, request as send, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface QuirkRequest {
  readonly method: string;
  /** Empty in a request for the bucket. */
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
}

export interface QuirkAnswer {
  readonly status: number;
  readonly headers?: OutgoingHttpHeaders;
  readonly body: Buffer | string;
}

/** `forward` sends the request as it is: the signature covers it. */
export type Quirk = (request: QuirkRequest, forward: () => Promise<QuirkAnswer>) => Promise<QuirkAnswer>;

export class QuirkProxy {
  /** The first one sees a request first. */
  quirks: readonly Quirk[];
  readonly #target: URL;
  readonly #server: Server;

  constructor(target: string, quirks: readonly Quirk[]) {
    this.#target = new URL(target);
    this.quirks = quirks;
    this.#server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      this.#answer(request).then(
        ({ status, headers = {}, body }) => {
          const length = request.method === 'HEAD' ? {} : { 'content-length': Buffer.byteLength(body) };
          response.writeHead(status, { ...headers, ...length }).end(body);
        },
        () => request.socket.destroy(),
      );
    });
  }

  async listen(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  async #answer(incoming: IncomingMessage): Promise<QuirkAnswer> {
    const { method = '', url: path = '', headers } = incoming;
    const { pathname, searchParams: query } = new URL(path, this.#target);
    const request = {
      method,
      key: pathname.split('/').slice(2).join('/'),
      query,
      headers,
      body: await buffer(incoming),
    };
    const forward = async (): Promise<QuirkAnswer> => {
      const { hostname, port } = this.#target;
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        send({ hostname, port, method, path, headers, agent: false }, resolve).once('error', reject).end(request.body);
      });
      delete answer.headers['transfer-encoding'];
      return { status: answer.statusCode ?? 500, headers: answer.headers, body: await buffer(answer) };
    };
    return this.quirks.reduceRight((next, quirk) => () => quirk(request, next), forward)();
  }
}

function refusal(status: number, code: string): QuirkAnswer {
  return { status, body: `<Error><Code>${code}</Code></Error>` };
}

/** AWS for a user who is limited to `prefix`: nothing about the bucket, and 403 for a missing key. */
export function limitedTo(prefix: string): Quirk {
  return async ({ key, query }, forward) => {
    const named = query.has('list-type') ? (query.get('prefix') ?? '') : key;
    if (!query.has('delete') && !named.startsWith(prefix)) return refusal(403, 'AccessDenied');
    const answer = await forward();
    return answer.status === 404 && !query.has('uploadId') ? refusal(403, 'AccessDenied') : answer;
  };
}

/** Google Cloud Storage before it had multi-object delete. */
export const withoutBatchDeletes: Quirk = async ({ query }, forward) =>
  query.has('delete') ? refusal(400, 'NotImplemented') : forward();

export const withoutConditions: Quirk = async ({ headers }, forward) =>
  headers['if-none-match'] === undefined ? forward() : refusal(501, 'NotImplemented');

/** The batch succeeds, and each of its keys fails: with `AccessDenied`, AWS without `s3:DeleteObject`. */
export function failingDeletes(code: string): Quirk {
  return async ({ query, body }, forward) => {
    if (!query.has('delete')) return forward();
    const keys = body.toString().match(/<Key>.*?<\/Key>/g) ?? [];
    const errors = keys.map((key) => `<Error>${key}<Code>${code}</Code></Error>`);
    return { status: 200, body: `<DeleteResult>${errors.join('')}</DeleteResult>` };
  };
}

/** Every object is listed as written long ago. */
export const aged: Quirk = async ({ query }, forward) => {
  const answer = await forward();
  if (!query.has('list-type')) return answer;
  return { ...answer, body: answer.body.toString().replaceAll(/<LastModified>\d{4}/g, '<LastModified>2001') };
};

/** Lists up to a thousand keys backwards, two to a page and every other page empty, and knows no `start-after`. */
export function unsortedPages(): Quirk {
  const rests: string[][][] = [];
  return async ({ query }, forward) => {
    if (!query.has('list-type')) return forward();
    if (query.has('start-after')) return refusal(501, 'NotImplemented');
    let pages = rests[Number(query.get('continuation-token') ?? -1)];
    if (pages === undefined) {
      const answer = await forward();
      if (answer.status !== 200) return answer;
      const entries = [...(answer.body.toString().match(/<Contents>.*?<\/Contents>/g) ?? [])].reverse();
      pages = [];
      while (entries.length > 0) pages.push([], entries.splice(0, 2));
    }
    const [page = [], ...rest] = pages;
    const token = rest.length === 0 ? '' : `<NextContinuationToken>${rests.push(rest) - 1}</NextContinuationToken>`;
    const truncated = `<IsTruncated>${rest.length > 0}</IsTruncated>`;
    return { status: 200, body: `<ListBucketResult>${truncated}${token}${page.join('')}</ListBucketResult>` };
  };
}
