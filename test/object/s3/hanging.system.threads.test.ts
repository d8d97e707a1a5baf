/** A bucket that accepts connections and never answers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test, type TestContext } from 'node:test';
import { PART_BYTES_MIN } from '../../../src/backends/s3/options.ts';
import { allocateStoreMemory, StoreMemory } from '../../../src/backends/s3/store-memory.ts';
import { KIB } from '../../../src/limits/limits.ts';
import { putObject } from '../../../src/testing/object-store-contract.ts';
import { atEnd } from '../../support/at-end.ts';
import { coded } from '../../support/test-store.ts';
import { S3ObjectStore } from './loaded-store.ts';
import { impatient } from './s3-fixture.ts';

const BODY: Uint8Array = new Uint8Array(16 * KIB);
const BUCKET = { bucket: 'bucket', credentials: { accessKeyId: 'dummy-id', secretAccessKey: 'dummy-secret' } };

/** Earlier timeouts have raised its limit for `BODY` to four timeouts. */
async function patientStore(
  t: TestContext,
  attempts: number,
  listener: RequestListener,
  shared = allocateStoreMemory(),
): Promise<S3ObjectStore> {
  const server = createServer({ keepAliveTimeout: 0 }, listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  new StoreMemory(shared).setLimit(BODY.length, 1_200);
  const options = { ...BUCKET, endpoint, attempts, requestTimeout: 300, partBytes: PART_BYTES_MIN };
  const store = new S3ObjectStore(options, impatient, shared);
  atEnd(t, () => store.close().then(() => server.close().closeAllConnections()));
  return store;
}

test('an upload gets no longer limit from a server that answers nothing', async (t) => {
  const methods: unknown[] = [];
  const store = await patientStore(t, 2, ({ method }) => void methods.push(method));
  for (const key of ['k', 'l']) await assert.rejects(putObject(store, key, BODY), coded('ERR_MILLRACE_UNAVAILABLE'));
  assert.equal(methods.filter((method) => method === 'PUT').length, 1);
});

test('it gets one from a slow server that answers one request at a time', async (t) => {
  let isBusy = false;
  let isStored = false;
  const store = await patientStore(t, 6, (request, response) => {
    if (request.resume().method === 'PUT') {
      isBusy = true;
      const timer = setTimeout(() => ((isStored = true), response.end()), 2_000);
      response.on('close', () => (isBusy = false)).on('close', () => clearTimeout(timer));
    } else if (!isBusy) response.writeHead(isStored ? 200 : 404, { 'content-length': BODY.length }).end();
  });
  assert.equal(await putObject(store, 'k', BODY), BODY.length);
});

test('a probe that is refused does not count as accepted credentials', async (t) => {
  const shared = allocateStoreMemory();
  const memory = new StoreMemory(shared);
  memory.isSilent = true;
  const store = await patientStore(t, 1, (_, response) => response.writeHead(403).end(), shared);
  await assert.rejects(putObject(store, 'k', BODY), coded('ERR_MILLRACE_REFUSED'));
  assert.deepEqual([memory.isSilent, memory.wasAccepted], [false, false]);
});

test('an abort does not wait for all its attempts', async (t) => {
  let aborts = 0;
  const store = await patientStore(t, 6, (request, response) => {
    const { method, url = '' } = request.resume();
    if (method === 'HEAD') response.writeHead(url.endsWith('/k') ? 404 : 200).end();
    else if (method === 'DELETE') aborts += 1;
    else request.on('end', () => response.setHeader('etag', 'e').end('<Result><UploadId>u</UploadId></Result>'));
  });
  const writer = await store.create('k');
  await writer.write(new Uint8Array(2 * PART_BYTES_MIN + 1));
  await writer.abort();
  assert.ok(aborts < 6);
});
