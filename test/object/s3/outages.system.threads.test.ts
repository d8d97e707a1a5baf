/** Answers that S3 itself would not give, or gives only for a while. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lostUploadAsOutage } from '../../../src/object/object-errors.ts';
import { PART_BYTES_MIN } from '../../../src/backends/s3/options.ts';
import { s3 } from '../../../src/s3.ts';
import { putOnce } from '../../../src/store/ownership/claim-objects.ts';
import { patternBytes, putObject } from '../../../src/testing/object-store-contract.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import type { ScriptedAnswer } from '../../support/scripted-server.ts';
import { coded, collect, numbered, openStore, SMALL_WAL, texts } from '../../support/test-store.ts';
import { openGateway } from './gateway-fixture.ts';
import { failure } from './scripted-fixture.ts';

const BYTES = patternBytes(10);
const OUTAGE = coded('ERR_MILLRACE_UNAVAILABLE');
const REFUSED = coded('ERR_MILLRACE_REFUSED');
const NO_ROUTE = { status: 404, body: '404 page not found\n' };
const PAGE = { headers: { 'content-type': 'text/html' }, body: '<html><body>Back soon</body></html>' };

const PAGES: Readonly<Record<string, ScriptedAnswer>> = {
  'a page with 200': PAGE,
  'text with 200': { headers: { 'content-type': 'text/plain' }, body: 'Back soon' },
  'JSON with 200': {
    headers: { 'content-type': 'application/json', 'content-length': '2', etag: '"2-a"' },
    body: '{}',
  },
  'text as long as the object': {
    headers: { 'content-type': 'text/plain', 'content-length': '10' },
    body: 'Back soon.',
  },
  'an empty 200': {},
};
const DENIALS: Readonly<Record<string, ScriptedAnswer>> = {
  'a bare 400': { status: 400, body: 'x' },
  'an empty 401': { status: 401 },
  'a page with 403': { ...PAGE, status: 403 },
  'an unknown error': failure(400, 'SomethingNew'),
};
const PASSING: Readonly<Record<string, ScriptedAnswer>> = {
  'a plain 404': NO_ROUTE,
  'an empty 404': { status: 404 },
  ...DENIALS,
  ...PAGES,
  'a redirect': { status: 302, headers: { location: '/maintenance' } },
  'a redirect of S3': failure(307, 'TemporaryRedirect'),
  throttling: failure(400, 'KMS.ThrottlingException'),
};
for (const [what, answer] of Object.entries(PASSING)) {
  test(`${what} is an outage of a bucket that has worked`, async (t) => {
    const gateway = await openGateway(t);
    const { objects } = gateway;
    gateway.bucket.objects.set('k', Buffer.from(BYTES));
    await collect(objects.list());
    if (Object.values(DENIALS).includes(answer)) {
      gateway.fault = () => answer;
      await assert.rejects(putObject(objects, 'first', BYTES), REFUSED, 'no upload has worked yet');
      gateway.fault = undefined;
      await putObject(objects, 'first', BYTES);
    }
    gateway.fault = () => answer;
    await assert.rejects(putObject(objects, 'other', BYTES), OUTAGE);
    await assert.rejects(objects.size('k'), OUTAGE);
    await assert.rejects(objects.read('k', 0, 10), OUTAGE);
    await assert.rejects(collect(objects.stream('k', 0, 10)), OUTAGE);
    await assert.rejects(collect(objects.list()), OUTAGE);
    assert.deepEqual(await objects.delete(['k']).catch(() => []), []);
  });
}

test('a web site never becomes an outage or an empty bucket', async (t) => {
  for (const answer of Object.values(PAGES)) {
    const gateway = await openGateway(t);
    gateway.fault = () => answer;
    for (const key of ['first', 'second']) {
      await assert.rejects(collect(gateway.objects.list()), coded('ERR_MILLRACE_READ_FAILED'));
      await assert.rejects(putObject(gateway.objects, key, BYTES), { code: /_(READ|WRITE)_FAILED$/ });
    }
  }
});

test('only a whole listing is a listing, whatever the headers say', async (t) => {
  const gateway = await openGateway(t);
  gateway.fault = () => ({ body: '<?xml version="1.0"?>\n<ListBucketResult xmlns="urn:s3"/>\n' });
  assert.deepEqual(await collect(gateway.objects.list()), []);
  for (const body of ['', PAGE.body, '<Status>down</Status>', '<ListAllMyBucketsResult/>', '<ListBucketResult>']) {
    gateway.fault = () => ({ headers: { 'x-amz-request-id': '1' }, body });
    await assert.rejects(collect(gateway.objects.list()), OUTAGE);
    await assert.rejects(gateway.objects.removeUnfinished(0), OUTAGE);
  }
});

test('a read proves the endpoint, but not that it takes uploads', async (t) => {
  const gateway = await openGateway(t);
  gateway.bucket.objects.set('k', Buffer.from(BYTES));
  await gateway.objects.read('k', 0, 1);
  for (const [answer, expected] of [
    [PAGE, OUTAGE],
    [{ status: 405 }, REFUSED],
    [{ status: 501 }, coded('ERR_MILLRACE_UNSUPPORTED')],
    [failure(400, 'KMS.InvalidKeyUsageException'), REFUSED],
    [failure(403, 'AccessDenied'), REFUSED],
  ] as const) {
    gateway.fault = () => answer;
    await assert.rejects(putObject(gateway.objects, 'other', BYTES), expected);
  }
});

test('the lost upload of a claim is an outage, so that the claim is made again', async (t) => {
  const gateway = await openGateway(t);
  await collect(gateway.objects.list());
  gateway.fault = ({ method }) => (method === 'PUT' ? {} : undefined);
  await assert.rejects(putOnce(gateway.objects, 'k', BYTES), OUTAGE);
});

test('a wrong region or endpoint fails without a retry, however often it is asked', async (t) => {
  for (const answer of [failure(301, 'PermanentRedirect'), NO_ROUTE]) {
    const gateway = await openGateway(t, { attempts: 6 });
    gateway.fault = () => answer;
    for (const round of [1, 2]) {
      await assert.rejects(gateway.objects.size('k'), REFUSED);
      await assert.rejects(gateway.objects.read('k', 0, 1), REFUSED);
      assert.equal(gateway.objects.counters.requests['GetObject'], round);
    }
  }
});

test('listed refusals stay final, and so does the refusal of a kind of request that has never worked', async (t) => {
  const gateway = await openGateway(t);
  const { objects } = gateway;
  assert.equal(await objects.size('k'), undefined);
  gateway.fault = () => ({ status: 405 });
  await assert.rejects(putObject(objects, 'k', BYTES), REFUSED);
  await assert.rejects(collect(objects.list()), REFUSED);
  gateway.fault = undefined;
  await putObject(objects, 'k', BYTES);
  for (const answer of [failure(404, 'NoSuchBucket'), failure(403, 'AccessDenied'), { status: 413 }]) {
    gateway.fault = () => answer;
    await assert.rejects(putObject(objects, 'other', BYTES), REFUSED);
  }
});

test('a plain 404 proves nothing although the bucket answers, but a listing does', async (t) => {
  const gateway = await openGateway(t);
  const { objects } = gateway;
  await putObject(objects, 'k', BYTES);
  const once = [NO_ROUTE];
  gateway.fault = () => once.pop();
  assert.equal(await objects.size('k'), 10);
  gateway.fault = ({ url }) => (url.startsWith('/bucket/k') ? NO_ROUTE : undefined);
  await assert.rejects(objects.size('k'), OUTAGE);
  await assert.rejects(objects.read('k', 0, 1), OUTAGE);
  assert.equal(await objects.size('k2'), undefined);
  await assert.rejects(objects.read('k2', 0, 1), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));
});

test('XML that is labelled as HTML is no web page', async (t) => {
  const gateway = await openGateway(t);
  await putObject(gateway.objects, 'k', BYTES);
  gateway.fault = (request) => ({ ...PAGE, ...gateway.bucket.answer(request) });
  assert.equal((await collect(gateway.objects.list())).length, 1);
});

test('a completion that finds no upload has succeeded if the object is there, and can be redone if not', async (t) => {
  const gateway = await openGateway(t, { partBytes: PART_BYTES_MIN });
  const bytes = new Uint8Array(2 * PART_BYTES_MIN + 1);
  let writer: string | undefined;
  gateway.fault = ({ method, url, headers }) => {
    if (url.includes('uploadId')) return method === 'PUT' ? { headers: { etag: 'e' } } : failure(404, 'NoSuchUpload');
    if (url.includes('?uploads')) {
      writer = String(headers['x-amz-meta-millrace-writer']);
      return { body: '<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>' };
    }
    if (writer === undefined || !url.includes('kept')) return undefined;
    return { headers: { 'x-amz-meta-millrace-writer': writer, 'content-length': String(bytes.length) } };
  };
  assert.equal(await putObject(gateway.objects, 'kept', bytes), bytes.length);
  await assert.rejects(putObject(gateway.objects, 'lost', bytes), (error) => OUTAGE(lostUploadAsOutage(error)));
});

test('an append rejects where listings and the claim work and every segment is denied', async (t) => {
  const gateway = await openGateway(t);
  gateway.fault = ({ method, url }) => (method === 'PUT' && url?.includes('segments/') ? { status: 403 } : undefined);
  const store = await openStore(t, { wal: false, objects: s3(gateway.options) });
  store.on('flushFailed', () => (gateway.fault = undefined));
  await assert.rejects((await store.stream('s')).append('a'), REFUSED);
  await store.close().catch(REFUSED);
});

for (const wal of [false, SMALL_WAL] as const) {
  test(`a store ${wal === false ? 'without' : 'with'} a WAL outlasts a gateway's answers and lost uploads`, async (t) => {
    const gateway = await openGateway(t);
    const objects = s3(gateway.options);
    await collect((await objects.open()).list());
    const store = await openStore(t, { wal, objects, compaction: { interval: 3_600_000 } });
    atEnd(t, () => (gateway.fault = undefined));
    const errors: unknown[] = [];
    store.on('flushFailed', (error) => errors.push(error));
    const stream = await store.stream('s');
    // The first one meets the claim of the location.
    const faults: (typeof gateway.fault)[] = [
      () => NO_ROUTE,
      ({ method }) => (method === 'PUT' ? { ...PAGE, status: 403 } : undefined),
      ({ method }) => (method === 'PUT' ? {} : undefined),
    ];
    for (const value of numbered(3)) {
      gateway.fault = faults.shift();
      const written = stream.append(value).then(() => store.flush());
      await Promise.race([written, until('a failed flush', async () => errors.length > 0)]);
      gateway.fault = undefined;
      await written;
      OUTAGE(errors.splice(0)[0]);
    }
    gateway.fault = () => NO_ROUTE;
    await assert.rejects(store.compact({ force: true }), OUTAGE);
    gateway.fault = ({ method }) => (method === 'PUT' ? {} : undefined);
    await assert.rejects(store.compact({ force: true }), OUTAGE);
    gateway.fault = undefined;
    assert.equal((await store.compact({ force: true })).inputs, 3);
    assert.deepEqual(await texts(stream.read()), numbered(3));
  });
}
