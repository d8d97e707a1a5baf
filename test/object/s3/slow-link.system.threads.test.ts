/** Slow transfers finish, and stalled ones end. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, test, type TestContext } from 'node:test';
import { ManualClock } from '../../../src/base/clock.ts';
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { PART_BYTES_MIN, type S3Options } from '../../../src/backends/s3/options.ts';
import { S3ObjectStore } from './loaded-store.ts';
import { SOCKETS_MAX } from '../../../src/backends/s3/transport.ts';
import { s3 } from '../../../src/s3.ts';
import { putObject } from '../../../src/testing/object-store-contract.ts';
import { atEnd } from '../../support/at-end.ts';
import { MemoryBucket } from '../../support/memory-bucket.ts';
import { ScriptedServer } from '../../support/scripted-server.ts';
import { SlowLink } from '../../support/slow-link.ts';
import { coded, collect, openStore } from '../../support/test-store.ts';
import { impatient, largeBytes } from './s3-fixture.ts';

const BUCKET = { bucket: 'bucket', credentials: { accessKeyId: 'dummy-id', secretAccessKey: 'dummy-secret' } };
const TIMED_OUT = coded('ERR_MILLRACE_UNAVAILABLE', 'timed out: no progress');

async function slowBucket(t: TestContext, rate: number): Promise<{ endpoint: string; bucket: MemoryBucket }> {
  const [server, bucket] = [new ScriptedServer(), new MemoryBucket()];
  server.script((request) => bucket.answer(request));
  const link = new SlowLink(await server.listen(), rate);
  atEnd(t, () => Promise.all([link.close(), server.close()]));
  return { endpoint: await link.listen(), bucket };
}

async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer({ keepAliveTimeout: 0 }, listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  atEnd(t, () => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function storeAt(
  t: TestContext,
  endpoint: string,
  options: Partial<S3Options>,
  clock = impatient.clock,
): S3ObjectStore {
  const store = new S3ObjectStore({ ...BUCKET, endpoint, ...options }, { ...impatient, clock });
  atEnd(t, () => store.close());
  return store;
}

async function streamedBytes(store: S3ObjectStore, length: number): Promise<number> {
  let bytes = 0;
  for await (const piece of store.stream('k', 0, length)) bytes += piece.length;
  return bytes;
}

describe('on a slow link', { concurrency: true }, () => {
  test('appends are acknowledged although buffers hide all progress and each retry has a new key', async (t) => {
    const { endpoint } = await slowBucket(t, 2 * MIB);
    const objects = s3({ ...BUCKET, endpoint, requestTimeout: 400, attempts: 1 });
    const store = await openStore(t, { wal: false, objects, compaction: false, diskless: { slotBytes: MIB } });
    const stream = await store.stream('s');
    const values = Array.from({ length: 4 }, (_, index) => largeBytes(900 * KIB + index));
    assert.deepEqual(await Promise.all(values.map((value) => stream.append(value))), [0, 1, 2, 3]);
    assert.equal((await collect(stream.read())).length, 4);
  });

  test('an upload that keeps moving may take many timeouts in one attempt', async (t) => {
    const { endpoint, bucket } = await slowBucket(t, 8 * MIB);
    const bytes = Buffer.alloc(32 * MIB, 'moving');
    await putObject(storeAt(t, endpoint, { requestTimeout: 800, attempts: 1 }), 'k', bytes);
    assert.ok(bucket.objects.get('k')?.equals(bytes));
  });

  test('so may a download, ranged or streamed', async (t) => {
    const { endpoint, bucket } = await slowBucket(t, MIB);
    const bytes = Buffer.alloc(2 * MIB, 'moving');
    bucket.objects.set('k', bytes);
    const store = storeAt(t, endpoint, { requestTimeout: 2_000, attempts: 1 });
    const [read, streamed] = await Promise.all([store.read('k', 0, bytes.length), streamedBytes(store, bytes.length)]);
    assert.ok(bytes.equals(read));
    assert.equal(streamed, bytes.length);
  });
});

describe('a server', () => {
  const hasty = { requestTimeout: 100, attempts: 2 };

  test('that stops reading, or never answers, is given up', async (t) => {
    const store = storeAt(t, await serve(t, () => undefined), { ...hasty, attempts: 1 });
    for (const bytes of [10, 16 * MIB]) await assert.rejects(putObject(store, 'k', new Uint8Array(bytes)), TIMED_OUT);
    await assert.rejects(store.read('k', 0, 1), TIMED_OUT);
  });

  test('that holds every connection does not keep the next request from ending', async (t) => {
    const endpoint = await serve(t, (_, response) => {
      response.writeHead(206, { 'content-range': 'bytes 0-1/2', 'content-length': 2 }).write('x');
    });
    const store = storeAt(t, endpoint, { requestTimeout: 1_000 });
    for (let index = 0; index < SOCKETS_MAX; index += 1) await store.stream('k', 0, 2).next();
    await assert.rejects(store.read('k', 0, 2, AbortSignal.timeout(200)), coded('ERR_MILLRACE_ABORTED'));
  });

  test('that trickles is given up', async (t) => {
    const endpoint = await serve(t, ({ headers }, response) => {
      response.writeHead(206, { 'content-range': `${headers.range?.replace('=', ' ')}/${MIB}` });
      const timer = setInterval(() => response.write(' '), 20);
      response.on('close', () => clearInterval(timer));
    });
    await assert.rejects(storeAt(t, endpoint, hasty).read('k', 0, MIB), TIMED_OUT);
    await assert.rejects(streamedBytes(storeAt(t, endpoint, hasty), MIB), TIMED_OUT);
  });

  test('that sends blanks while it completes an upload is waited for', async (t) => {
    const bytes = 2 * PART_BYTES_MIN + 1;
    let isComplete = false;
    const endpoint = await serve(t, (request, response) => {
      request.resume().on('end', () => {
        const { method, url = '' } = request;
        if (method === 'HEAD') {
          response.writeHead(isComplete || !url.endsWith('/k') ? 200 : 404, { 'content-length': bytes }).end();
        } else if (method === 'POST' && url.includes('uploadId')) {
          let blanks = 60;
          const timer = setInterval(() => {
            isComplete = blanks-- === 0;
            if (isComplete) response.end('<CompleteMultipartUploadResult/>');
            else response.write(' ');
          }, 50);
          response.on('close', () => clearInterval(timer));
        } else response.setHeader('etag', 'e').end('<Result><UploadId>u</UploadId></Result>');
      });
    });
    const store = storeAt(t, endpoint, { requestTimeout: 2_000, attempts: 1, partBytes: PART_BYTES_MIN });
    assert.equal(await putObject(store, 'k', new Uint8Array(bytes)), bytes);
  });

  test('that cuts a transfer which had moved for longer than retries may take is asked again', async (t) => {
    const clock = new ManualClock();
    let requests = 0;
    const endpoint = await serve(t, (_, response) => {
      requests += 1;
      const head = (): unknown => response.writeHead(206, { 'content-range': 'bytes 0-0/1', 'content-length': 1 });
      if (requests > 1) return void (head(), response.end('x'));
      setTimeout(() => {
        // Just past the policy's minute, by less than the wait for these headers.
        clock.advance(60_000);
        head();
        response.flushHeaders();
        response.socket?.end();
      }, 200);
    });
    assert.equal((await storeAt(t, endpoint, {}, clock).read('k', 0, 1)).length, 1);
  });

  test('that refuses an upload before it has read it keeps no connection waiting for the rest', async (t) => {
    let upload: IncomingMessage | undefined;
    const endpoint = await serve(t, (request, response) => {
      if (request.method !== 'PUT') return void response.writeHead(403).end();
      upload = request;
      response.writeHead(403, { 'content-length': 0 }).flushHeaders();
    });
    const refused = putObject(storeAt(t, endpoint, {}), 'k', new Uint8Array(32 * MIB));
    await assert.rejects(refused, coded('ERR_MILLRACE_REFUSED'));
    await new Promise((resolve) => upload?.resume().socket.on('close', resolve));
  });
});
