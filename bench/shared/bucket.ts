/** A mock bucket on the loopback interface, which notes when each request came. */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { S3Options } from '../../src/s3.ts';
import { MemoryBucket } from '../../test/support/memory-bucket.ts';
import { sharedNow } from './scenario.ts';

export interface Bucket {
  readonly options: S3Options;
  /** `segment` is the key, if the request is for a segment. */
  readonly requests: { readonly at: number; readonly method: string; readonly segment: string | undefined }[];
  close(): void;
}

/** It answers after `delay` milliseconds. */
export async function startBucket(delay: number): Promise<Bucket> {
  const memory = new MemoryBucket();
  const requests: Bucket['requests'] = [];
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const { method = '', url = '', headers } = request;
    requests.push({ at: sharedNow(), method, segment: /^\/events\/(segments\/[^?]+)/.exec(url)?.[1] });
    const pieces: Buffer[] = [];
    const respond = (): void => {
      const answer = memory.answer({ method, url, headers, body: Buffer.concat(pieces) });
      const { status = 200, body = '' } = answer;
      response.writeHead(status, { 'content-length': Buffer.byteLength(body), ...answer.headers }).end(body);
    };
    request.on('data', (piece: Buffer) => pieces.push(piece));
    request.on('end', delay === 0 ? respond : () => setTimeout(respond, delay));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    options: {
      bucket: 'events',
      region: 'us-east-1',
      endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      credentials: { accessKeyId: 'dummy', secretAccessKey: 'dummy-secret' },
    },
    requests,
    close: () => server.close().closeAllConnections(),
  };
}
