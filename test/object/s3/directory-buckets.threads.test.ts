import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { patternBytes, putObject } from '../../../src/testing/object-store-contract.ts';
import { coded, collect } from '../../support/test-store.ts';
import { openGateway } from './gateway-fixture.ts';
import { keysIn } from './s3-fixture.ts';
import { failure, parameter } from './scripted-fixture.ts';

const BYTES = patternBytes(10);

for (const [bucket, probes] of [
  ['events--use1-az4--x-s3', 0],
  ['alias', 1],
] as const) {
  test(`directory bucket ${bucket} gets signed bodies without MD5, and lists whole folders`, async (t) => {
    const gateway = await openGateway(t, { bucket });
    const { objects, server } = gateway;
    gateway.fault = (request) => {
      const { headers, url } = request;
      if ('content-md5' in headers) return failure(501, 'NotImplemented');
      if (/[^/]$/.test(parameter(url, 'prefix') ?? '')) return failure(400, 'InvalidRequest');
      // The SDK doubles the slash after such a name when the endpoint is an IP address.
      return gateway.bucket.answer({ ...request, url: url.replace('//', '/') });
    };
    assert.deepEqual(await keysIn(objects), []);
    for (const key of ['f/a', 'f/b']) await putObject(objects, key, BYTES);
    const signed = server.received.at(-1)?.headers['x-amz-content-sha256'];
    assert.equal(signed, createHash('sha256').update(BYTES).digest('hex'));
    assert.equal((await collect(objects.list('f/a'))).length, 1);
    assert.deepEqual(await objects.delete(['f/a']), ['f/a']);
    assert.equal(server.received.filter(({ headers }) => 'content-md5' in headers).length, probes);
  });
}

test('a 501 with another cause leaves the digest in later uploads', async (t) => {
  const gateway = await openGateway(t);
  await keysIn(gateway.objects);
  gateway.fault = () => failure(501, 'NotImplemented');
  await assert.rejects(putObject(gateway.objects, 'k', BYTES), coded('ERR_MILLRACE_UNSUPPORTED', 'conditionalWrites'));
  gateway.fault = undefined;
  await putObject(gateway.objects, 'k', BYTES);
  assert.ok(gateway.server.received.at(-1)?.headers['content-md5']);
});
